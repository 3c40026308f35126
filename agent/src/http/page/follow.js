
// Keeps `data` current. A stream sends the changes every second. While it does not, the page polls, which also explains a failure.
const POLL_MS = 1000;
// A hidden tab holds no stream, but its title shows the headline.
const HIDDEN_POLL_MS = 15000;
const STALE_MS = 5000;
const STREAM_LATE_MS = 3000;
// A proxy that buffers the response is silent too.
const STREAM_SILENT_MS = 15000;
const STREAM_RETRY_MS = 30000;

// The pilot gives its wall-clock time in whole seconds.
const CLOCK_STEP_MS = 2000;

let freshAt = Date.now();
let polledAt = -Infinity;
let streamedAt = -Infinity;
let streamOpenedAt = -Infinity;
// The controller of the open stream.
let stream = null;

function showLink(problem) {
  document.body.classList.toggle("stale", problem !== null);
  document.title = problem ? "Stale: pilotmesh" : visible(data.summary.headline);
  const stale = data ? `Stale since ${clock(data.time * 1000)}` : "No data yet";
  fill("link", problem ? html("span", "attention", `${stale}: ${problem}`) : html("span", "healthy", "● Live"));
}

let pilotNow = null;
function receive(next) {
  // The HTTP server keeps answering even if the rest of the pilot hangs.
  if (next.self.now !== pilotNow) freshAt = Date.now();
  pilotNow = next.self.now;
  const origin = next.time * 1000 - pilotNow;
  if (Math.abs(origin - clockOrigin) > CLOCK_STEP_MS) clockOrigin = origin;
  data = next;
  show();
  showLink(Date.now() - freshAt > STALE_MS ? "the pilot has stopped updating" : null);
}

async function poll() {
  polledAt = Date.now();
  try {
    const response = await fetch("page.json", { cache: "no-store", signal: AbortSignal.timeout(STALE_MS) });
    if (!response.ok) throw new Error(`HTTP ${response.status}`);
    receive(await response.json());
  } catch (error) {
    showLink(`the pilot does not answer (${error.message})`);
  }
}

async function readPatches(signal) {
  const response = await fetch("page/watch", { cache: "no-store", signal });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let copy = null;
  let unfinished = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (unfinished + chunk.value).split("\n");
    unfinished = lines.pop();
    const patches = lines.filter(Boolean).map(line => JSON.parse(line));
    if (patches.length === 0) continue;
    copy = patches.reduce(applyPatch, copy);
    streamedAt = Date.now();
    receive(copy);
  }
}

async function watch() {
  stream = new AbortController();
  streamOpenedAt = Date.now();
  try {
    await readPatches(stream.signal);
  } catch (error) {
    console.debug(`polling, because the stream of changes has ended: ${error.message}`);
  }
  stream.abort();
  stream = null;
  streamedAt = -Infinity;
}

async function follow() {
  const now = Date.now();
  if (now - Math.max(streamedAt, streamOpenedAt) > STREAM_SILENT_MS) stream?.abort();
  if (!stream && !document.hidden && now - streamOpenedAt >= STREAM_RETRY_MS) watch();
  const isDue = !document.hidden || now - polledAt >= HIDDEN_POLL_MS;
  if (isDue && now - streamedAt > STREAM_LATE_MS) await poll();
  setTimeout(follow, POLL_MS);
}

// A pilot has few places for watchers, and a browser few connections for each address.
document.addEventListener("visibilitychange", () => {
  if (document.hidden) stream?.abort();
  else streamOpenedAt = -Infinity;
});
follow();
