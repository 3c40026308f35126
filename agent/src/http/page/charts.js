
// The vital signs of this pilot's member. A sign that the database does not have gets no chart.
const CHART_POLL_MS = 5000;
const CHART_WIDTH = 240;
const CHART_HEIGHT = 56;
// Samples that are further apart are not connected.
const GAP_SECONDS = 20;
// The waits of single samples jump, so their legend has the mean of this time.
const MEAN_SECONDS = 30;

const amount = value => value.toLocaleString("en", value < 100 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 });
const timeSpan = seconds => seconds > 0 && seconds < 1 ? `${amount(seconds * 1000)} ms` : seconds < 10 ? `${amount(seconds)} s` : duration(seconds);
const CHARTS = [
  { sign: "requests", title: "Requests a second", format: amount },
  { sign: "latency", title: "Mean latency", format: timeSpan },
  { sign: "latencyP99", title: "Latency, 99th percentile", format: timeSpan },
  { sign: "logSync", title: "Log sync time", format: timeSpan },
  { sign: "connections", title: "Connections", format: amount, limit: "connectionLimit" },
  { sign: "lockWaits", title: "Lock waits", format: amount },
  { sign: "oldestTransaction", title: "Oldest transaction", format: timeSpan },
  { sign: "heldVersions", title: "Transactions with dead rows kept", format: amount },
  { sign: "rowsRead", title: "Rows read a second", format: amount },
  { sign: "cacheMisses", title: "Cache misses a second", format: amount },
  { sign: "tempBytes", title: "Temporary file writes a second", format: value => bytes(Math.round(value)) },
  { sign: "spills", title: "Spills to disk a second", format: amount },
  { sign: "newConnections", title: "New connections a second", format: amount },
  { sign: "queued", title: "Queued requests", format: amount },
  { sign: "rejections", title: "Rejections a second", format: amount },
  { sign: "lag", title: "Replication lag", format: timeSpan },
  { sign: "lagEntries", title: "Unapplied log entries", format: amount },
  { sign: "hintFiles", title: "Hint files", format: amount },
  { sign: "tombstones", title: "Tombstones per read", format: amount },
  ...DECLARED_LIMITS.map(chart => ({ ...chart, format: amount })),
  { sign: "heap", title: "Heap", format: bytes, limit: "heapLimit" },
  { sign: "cpu", title: "CPU cores", format: amount, limit: "cpuLimit" },
  { sign: "throttled", title: "CPU throttling", format: share => `${Math.round(100 * share)}%` },
  { sign: "memory", title: "Memory", format: bytes, limit: "memoryLimit" },
  { sign: "disk", title: "Disk", format: bytes, limit: "diskLimit" },
];
// From the bottom of the stack.
const WAITS = ["Cpu", "Disk", "Temp", "Log", "Locks", "Internal", "Replication", "Client"];

function drawMarks(vitals, x) {
  return vitals.marks.map(({ time, kind, text }) => svg("path", { class: kind, d: `M${x(time)} 0V${CHART_HEIGHT}` }, svg("title", {}, text)));
}

function drawWaits(vitals, x, span) {
  const classes = WAITS.filter(name => vitals.signs[`wait${name}`]?.some(value => value != null));
  if (classes.length === 0) return [];
  const { times } = vitals;
  const measured = [...times.keys()].filter(index => classes.some(name => vitals.signs[`wait${name}`][index] != null));
  const recent = measured.filter(index => times.at(-1) - times[index] < MEAN_SECONDS);
  // Unmeasured samples leave a gap between two runs.
  const runs = [];
  for (const index of measured) {
    const continues = runs.at(-1)?.at(-1) === index - 1 && times[index] - times[index - 1] < GAP_SECONDS;
    if (continues) runs.at(-1).push(index);
    else runs.push([index]);
  }
  let floor = times.map(() => 0);
  const layers = classes.map(name => {
    const values = vitals.signs[`wait${name}`];
    const bottom = floor;
    floor = floor.map((sum, index) => sum + (values[index] ?? 0));
    return { name: name.toLowerCase(), bottom, top: floor, mean: recent.reduce((sum, index) => sum + (values[index] ?? 0), 0) / recent.length };
  });
  const peak = Math.max(...floor);
  const y = value => (CHART_HEIGHT - (CHART_HEIGHT - 2) * value / Math.max(peak, 1)).toFixed(2);
  const edge = (run, values) => run.map(index => `${x(times[index])} ${y(values[index])}`);
  const entry = ({ name, mean }) => recent.length ? `${name} ${mean.toFixed(1)}` : name;
  const chart = svg("svg", {
    viewBox: `0 0 ${CHART_WIDTH} ${CHART_HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": `Active sessions by wait: ${layers.map(entry).join(", ")}`,
  });
  for (const { name, bottom, top } of layers) {
    const d = runs.map(run => `M${[...edge(run, top), ...edge(run, bottom).reverse()].join("L")}Z`).join("");
    chart.append(svg("path", { class: `layer wait-${name}`, d }, svg("title", {}, name)));
  }
  chart.append(...drawMarks(vitals, x));
  const total = layers.reduce((sum, layer) => sum + layer.mean, 0);
  const current = recent.length ? [html("b", "", total.toFixed(1)), ` mean of ${MEAN_SECONDS} s`] : [html("b", "", "not measured")];
  const figures = html("p", "", html("span", "", ...current), html("span", "dim", `peak ${peak.toFixed(1)}`));
  const legend = html("ul", "legend", ...recent.length ? [html("li", "caption dim", `Mean of ${MEAN_SECONDS} s:`)] : [],
    ...layers.map(layer => html("li", `wait-${layer.name}`, html("span", "dim", entry(layer)))));
  const end = vitals.times.at(-1);
  const axis = html("p", "axis", ...[1, 0.5, 0].map(share => html("span", "dim", clock((end - share * span) * 1000))));
  return [html("figure", "wide waits", html("figcaption", "dim", "Active sessions by wait"), figures, chart, axis, legend)];
}

function drawChart({ sign, title, format, limit }, vitals, x) {
  const values = vitals.signs[sign];
  const ceiling = vitals.signs[limit]?.at(-1);
  const peak = Math.max(...values);
  // A distant limit would flatten the line.
  const drawsLimit = ceiling != null && ceiling < 10 * peak;
  const top = Math.max(peak, drawsLimit ? ceiling : 0) || 1;
  const y = value => (CHART_HEIGHT - 2 - (CHART_HEIGHT - 6) * value / top).toFixed(1);
  const points = values.map((value, index) => {
    if (value == null) return "";
    const continues = values[index - 1] != null && vitals.times[index] - vitals.times[index - 1] < GAP_SECONDS;
    return `${continues ? "L" : "M"}${x(vitals.times[index])} ${y(value)}h0`;
  });
  const current = values.at(-1) == null ? "not measured" : format(values.at(-1));
  const forecast = sign === "disk" && vitals.diskForecast;
  const remark = forecast ? `full in ${duration(forecast.fullInSeconds)}` : `peak ${format(peak)}`;
  const chart = svg("svg", {
    viewBox: `0 0 ${CHART_WIDTH} ${CHART_HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": `${title}: ${current}, ${remark}`,
  });
  if (drawsLimit) chart.append(svg("path", { class: "limit", d: `M0 ${y(ceiling)}H${CHART_WIDTH}` }));
  chart.append(...drawMarks(vitals, x));
  chart.append(svg("path", { class: "series", d: points.join("") }));
  const figures = html("span", "", html("b", "", current), ceiling == null ? "" : ` of ${format(ceiling)}`);
  return html("figure", "", html("figcaption", "dim", title), html("p", "", figures, html("span", "dim", remark)), chart);
}

function showCharts(vitals) {
  const charts = CHARTS.filter(({ sign }) => vitals.signs[sign]?.some(value => value != null));
  byId("vitals").hidden = charts.length === 0;
  if (charts.length === 0) return;
  const end = vitals.times.at(-1);
  const span = Math.min(3600, Math.max(120, 60 * Math.ceil((end - vitals.times[0]) / 60)));
  const x = time => (CHART_WIDTH * (1 - (end - time) / span)).toFixed(1);
  vitals.marks = vitals.marks.filter(({ time }) => time >= end - span).sort((one, other) => one.time - other.time);
  fill("vitals-span", `last ${duration(span)}`);
  fill("charts", ...drawWaits(vitals, x, span), ...charts.map(chart => drawChart(chart, vitals, x)));
  fill("marks", ...vitals.marks.slice(-6).map(({ time, kind, text }) =>
    html("li", kind, html("span", "dim", `${clock(time * 1000)} ${text}`))));
}

async function pollCharts() {
  try {
    if (!document.hidden) {
      const response = await fetch("vitals", { cache: "no-store", signal: AbortSignal.timeout(STALE_MS) });
      if (!response.ok) throw new Error(`the pilot answers HTTP ${response.status}`);
      showCharts(await response.json());
    }
  } catch (error) {
    fill("vitals-span", `not updated (${error.message})`);
  }
  setTimeout(pollCharts, CHART_POLL_MS);
}

pollCharts();
