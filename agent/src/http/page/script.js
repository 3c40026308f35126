"use strict";
// A larger cluster is drawn without labels, and its table starts with the unhealthy members.
const MOST_LABELED = 30;
const MOST_ARROWS = 60;
const MOST_NAMES = 5;
const MOST_EVENTS = 100;
const URGENCY = ["attention", "working", "healthy", "dim"];
const PHASE_TONES = {
  serving: "healthy", unresponsive: "attention", "crash-looping": "attention", "join-failed": "attention", left: "dim", stopped: "dim",
};
const ABSENCES = { silent: "unreachable", departed: "shut down" };
const byId = id => document.getElementById(id);
let data = null;
let selected = null;
// The pilot's wall-clock time at which its own clock was zero. The browser's clock may be wrong, and dates nothing.
let clockOrigin = 0;

// A directional control in a name would mirror the text after it.
const visible = text => text.replace(/[\u202a-\u202e\u2066-\u2069]/g, control => `\\u{${control.codePointAt(0).toString(16)}}`);
const content = child => typeof child === "string" ? visible(child) : child;

// `append` inserts strings as text, so nothing from the mesh is ever parsed as markup.
function html(tag, className, ...children) {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children.map(child => content(child ?? "–")));
  return element;
}

function svg(tag, attributes, ...children) {
  const element = document.createElementNS(byId("mesh").namespaceURI, tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.map(content));
  return element;
}

function bytes(count) {
  if (count == null) return null;
  const power = Math.min(4, Math.floor(Math.log2(count || 1) / 10));
  return `${(count / 1024 ** power).toFixed(power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

function duration(seconds) {
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return `${Math.floor(seconds / size)} ${unit}`;
}

// In UTC, as in the pilots' messages and logs.
function clock(millis) {
  const [day, time] = new Date(millis).toISOString().split(/[T.]/);
  const isToday = !data || new Date(data.time * 1000).toISOString().startsWith(day);
  return `${isToday ? "" : `${day} `}${time} UTC`;
}

const isLarge = () => data.members.length > MOST_LABELED;
const someNames = names => names.slice(0, MOST_NAMES).join(", ") + (names.length > MOST_NAMES ? ` and ${names.length - MOST_NAMES} more` : "");
// Only the font changes. The backticks stay, because they may belong to a name.
const withCode = text => text.split(/((?<![\w`])`[^`]+`(?![\w`]))/).map((part, index) => index % 2 ? html("code", "", part) : part);
const tone = member => member.removed ? "dim" : member.problems.length ? "attention"
  : ({ silent: "attention", departed: "dim" })[member.liveness] ?? PHASE_TONES[member.phase] ?? "working";

function showVerdict() {
  const { summary, coordinator, self } = data;
  document.body.classList.toggle("large", isLarge());
  fill("source", `pilotmesh ${self.version}, as seen by ${self.name}`);
  fill("vitals-title", `Vital signs of ${self.name}`);
  fill("headline", html("span", summary.level, summary.headline));
  const facts = [
    { label: "Members", text: `${summary.ready} ready, ${summary.desired ?? "unknown"} desired` },
    ...summary.writes,
    { label: "Coordinator", text: coordinator ? `${coordinator.pilot}, epoch ${coordinator.epoch}` : "none" },
    ...summary.maintenance,
    { label: "Kubernetes API", text: self.api },
  ];
  fill("facts", ...facts.map(({ label, level = "healthy", text }) =>
    html("div", "", html("dt", "", label), html("dd", level === "healthy" ? "" : level, ...withCode(text)))));
  fill("findings", ...summary.findings.map(({ level, message, action, notice }) => {
    const context = [notice?.condition, notice?.rule, notice?.seconds && `for ${duration(notice.seconds)}`].filter(Boolean);
    return html("li", level === "healthy" ? "dim" : level,
      html("p", "", ...withCode(message), html("span", "dim", context.map(part => ` · ${part}`).join(""))),
      html("p", "dim", "What to do: ", ...withCode(action)));
  }));
}

// One box for each rack or pool. A single small group is drawn as a ring, anything else in rows.
function layOut(width) {
  const groups = [...new Set(data.members.map(member => member.group))].sort();
  const [rowHeight, firstRow] = isLarge() ? [32, 44] : [100, 58];
  const cell = isLarge() ? rowHeight : Math.max(100, ...data.members.map(member => 16 + 8 * member.name.length));
  const [places, boxes] = [new Map(), []];
  let top = 0;
  for (const name of groups) {
    const members = data.members.filter(member => member.group === name);
    const columns = Math.max(1, Math.min(members.length, Math.floor(width / cell)));
    const isRing = groups.length === 1 && members.length > 2 && members.length <= Math.min(8, 2 * columns);
    const height = isRing ? 350 : 30 + rowHeight * Math.ceil(members.length / columns);
    members.forEach((member, index) => {
      const angle = 2 * Math.PI * index / members.length;
      places.set(member.name, isRing
        ? [width / 2 + Math.sin(angle) * Math.min(170, (width - cell) / 2), 165 - Math.cos(angle) * 115]
        : [(index % columns + 0.5) * width / columns, top + firstRow + rowHeight * Math.floor(index / columns)]);
    });
    boxes.push(svg("rect", { class: "group", y: top, width, height, rx: 8 }));
    boxes.push(svg("text", { class: "title dim", x: 12, y: top + 20 }, name));
    top += height + 8;
  }
  return { places, boxes, height: top };
}

function drawMember(member, [x, y]) {
  const leads = member.name === data.coordinator?.pilot;
  const isPrimary = member.name === data.primary?.name;
  const state = member.removed ? "removed"
    : ABSENCES[member.liveness] ?? member.problems[0] ?? member.phase;
  const label = `${member.name}, ${state}${isPrimary ? ", primary" : ""}${leads ? ", coordinator" : ""}`;
  const element = svg("g", {
    id: `member-${member.name}`, class: `member ${tone(member)}`, transform: `translate(${x} ${y})${isLarge() ? " scale(.55)" : ""}`,
    tabindex: 0, role: "button", "aria-label": label, "aria-pressed": selected === member.name,
  },
  svg("circle", { class: "track", r: 23 }),
  svg("circle", { class: "disk", r: 23, pathLength: 100, "stroke-dasharray": `${member.disk ?? 0} 100`, transform: "rotate(-90)" }),
  svg("circle", { class: "core", r: 17 }),
  svg("text", { class: "mark", y: 6 }, leads ? "★" : { healthy: "✓", attention: "!" }[tone(member)] ?? ""),
  ...isLarge() ? [svg("title", {}, label)] : [svg("text", { class: "name", y: 42 }, member.name), svg("text", { y: 58 }, state)]);
  if (isPrimary) {
    element.append(svg("g", { class: "primary" }, svg("rect", { x: -31, y: -36, width: 62, height: 17, rx: 8 }), svg("text", { y: -24 }, "primary")));
  }
  const toggle = event => {
    event.preventDefault();
    selected = selected === member.name ? null : member.name;
    show();
  };
  element.addEventListener("click", toggle);
  element.addEventListener("keydown", event => ["Enter", " "].includes(event.key) && toggle(event));
  return element;
}

// The arrow bends, so that it passes the members in between and the arrow in the other direction.
function drawSuspicion([x1, y1], [x2, y2]) {
  // Members of a large cluster stand close, so its arrows arrive from above or below, and not across a neighbor.
  const [x, y] = isLarge() && y1 === y2 ? [x2, y2 + Math.sign(x2 - x1) * 40]
    : isLarge() ? [x2, y1] : [(x1 + x2) / 2 + (y2 - y1) / 5, (y1 + y2) / 2 - (x2 - x1) / 5];
  // The head stops at the member's rim, which is smaller in a large cluster.
  const gap = (isLarge() ? 13 : 30) / Math.hypot(x2 - x, y2 - y);
  const d = `M${x1} ${y1}Q${x} ${y} ${x2 + (x - x2) * gap} ${y2 + (y - y2) * gap}`;
  return svg("path", { class: "suspicion", d, "marker-end": "url(#arrow)" });
}

function showMesh() {
  const { places, boxes, height } = layOut(byId("mesh").clientWidth);
  const hub = places.get(data.coordinator?.pilot);
  const votes = data.members.filter(member => hub && !isLarge() && member.liveness === "live")
    .map(member => svg("path", { class: "vote", d: `M${hub}L${places.get(member.name)}` }));
  // Each member suspects each one that is down, and so many arrows would hide the members.
  const isCrowded = data.members.reduce((count, member) => count + member.suspects.length, 0) > MOST_ARROWS;
  const suspecting = data.members.filter(member => !isCrowded || member.name === selected);
  const suspicions = suspecting.flatMap(member => member.suspects.filter(name => name !== member.name)
    .map(name => drawSuspicion(places.get(member.name), places.get(name))));
  const arrow = svg("marker", { id: "arrow", markerWidth: 6, markerHeight: 6, refX: 5, refY: 3, orient: "auto" },
    svg("path", { d: "M0 0L6 3L0 6z" }));
  byId("mesh").setAttribute("height", height);
  const members = data.members.map(member => drawMember(member, places.get(member.name)));
  // An arrow that vanished behind a member would seem to end there.
  fill("mesh", arrow, ...boxes, ...votes, ...isLarge() ? [...members, ...suspicions] : [...suspicions, ...members]);
}

function showTasks() {
  const tasks = data.summary.tasks.map(({ title, step, progress }) => {
    const bar = html("progress", "");
    bar.setAttribute("aria-label", title);
    if (progress) bar.value = progress.percent / 100;
    const left = progress?.secondsLeft ? `, about ${duration(progress.secondsLeft)} left` : "";
    return html("li", "", html("b", "", title), progress ? ` · ${progress.percent}%${left}` : "", bar, html("p", "dim", step));
  });
  fill("tasks", ...(tasks.length ? tasks : [html("li", "dim", "No operation or job is running.")]));
}

// The cause of a change, among its many steps.
const isCause = ({ rule, verdict }) => rule === "Failover" || (rule === "PolicyRule" && verdict === "acts");

function drawEvent(event) {
  const { at, time, earlier, verdict, subject, rule, message, count } = event;
  const millis = at == null ? time && time * 1000 : clockOrigin + at;
  return keyed(`${at ?? time} ${subject} ${rule}`, html("li", "",
    html("span", "dim", millis == null ? null : `${earlier ? "before " : ""}${clock(millis)}`),
    html("p", isCause(event) ? "working" : { refuses: "attention", waits: "dim" }[verdict] ?? "",
      html("b", "", verdict === "refuses" ? "Refused: " : "", message.startsWith(subject) ? "" : `${subject}: `), ...withCode(message),
      html("span", "dim", rule && ` · ${rule}`, count > 1 ? ` · ${count} times` : ""))));
}

function showTimeline() {
  // A rule names no member, although it is why one was added or removed.
  const concerns = event => !selected || (event.rule === "PolicyRule" && isCause(event))
    || `${event.subject} ${event.message}`.split(/[^\w-]/).includes(selected);
  const events = data.events.filter(concerns).filter((event, index) => index < MOST_EVENTS || isCause(event)).map(drawEvent);
  byId("all-events").hidden = !selected;
  fill("timeline", selected ? `Timeline of ${selected}` : "Timeline");
  fill("events", ...(events.length ? events : [html("li", "dim", "None among the events that this pilot has kept.")]));
  fill("watching", `This pilot has been watching since ${clock(clockOrigin + data.watchingSince)}. `,
    "Of earlier events, it lists only the few that other pilots still report.");
}

function showTables() {
  const row = (...cells) => html("tr", "", ...cells.map(cell => html("td", "", cell)));
  // The database's own columns, such as role and lag, follow the fixed ones.
  const { headings = [], rows = [] } = data.columns ?? {};
  const titles = ["Pod", "Phase", "Rack or pool", "Pilot", "Disk", "Data", "Version", "Host ID", "Crashes", "Suspects",
    ...headings.map(name => name.slice(0, 1) + name.slice(1).toLowerCase())];
  const hasGroups = data.members.some(member => member.group !== data.summary.name);
  const cells = data.members.map((member, index) => {
    const { load, version, identity, unintendedEnds } = member.database ?? {};
    const lastPhase = member.liveness === "live" ? [member.phase, ...member.problems].join(", ")
      : `${ABSENCES[member.liveness]}, was ${member.phase}`;
    const phase = html("span", tone(member), member.removed ? "removed" : lastPhase);
    // The tools of a database with a primary know a member by its name.
    const hostId = data.primary ? null : identity?.slice(0, 8);
    return [member.name, phase, hasGroups ? member.group : null, member.liveness, member.disk == null ? null : `${member.disk}%`,
      bytes(load), version, hostId, unintendedEnds, someNames(member.suspects) || null, ...rows[index] ?? []];
  });
  const used = titles.map((_, column) => cells.some(member => member[column] != null));
  const isUsed = (_, column) => used[column];
  const order = [...data.members.keys()];
  const urgency = index => URGENCY.indexOf(tone(data.members[index]));
  if (isLarge()) order.sort((one, other) => urgency(one) - urgency(other));
  fill("members-head", ...titles.filter(isUsed).map(title => html("th", "", title)));
  fill("members", ...order.map(index => {
    const { name, liveness } = data.members[index];
    const element = row(...cells[index].filter(isUsed));
    element.classList.toggle("dim", liveness !== "live");
    return keyed(name, element);
  }));
  const { hash, differing } = data.policy;
  fill("policy", `Policy in force: ${hash}`, differing.length ? html("span", "working", `, differs on ${someNames(differing)}`) : "");
  fill("settings", ...data.settings.map(({ path, value, changed }) =>
    row(html("code", "", path), changed ? html("b", "", value, " (not the default)") : value)));
}

function showRules() {
  const tones = { due: "working", pending: "working", held: "working", unknown: "attention", "primary-only": "attention", unshared: "attention" };
  const lines = (first, ...rest) => html("td", "", html("p", "", ...first), html("p", "dim", ...rest));
  byId("rules").hidden = data.rules.length === 0;
  fill("rule-rows", ...data.rules.map(({ name, state, rule, values, progress, lastAction }) => html("tr", "",
    lines([html("b", "", name)], rule), html("td", tones[state] ?? "dim", state), lines([values], ...withCode(progress)),
    html("td", "", lastAction ? html("p", "", html("span", "label dim", "Last action "), lastAction) : ""))));
}

function showRing() {
  const { lines = [], missing = [] } = data.ring ?? {};
  byId("ring").hidden = lines.length === 0;
  fill("datacenters", ...lines.map(({ label, level, text }) =>
    html("tr", "", html("th", "", label), html("td", level === "healthy" ? "" : level, text))));
  const statements = missing.map(({ text, warning }) => html("p", "working", warning ?? "", html("code", "", text)));
  if (statements.length) statements.unshift(html("p", "", "To replicate the remaining data to this datacenter, run:"));
  fill("missing", ...statements);
}

function show() {
  if (!data) return;
  if (!data.members.some(member => member.name === selected)) selected = null;
  for (const part of [showVerdict, showMesh, showTasks, showTimeline, showTables, showRules, showRing]) part();
}

addEventListener("resize", show);
byId("all-events").addEventListener("click", () => {
  selected = null;
  show();
});
