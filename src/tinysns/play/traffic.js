// The posts, the crowd, and the chart of how long each write of the last minute has waited.

const CHART = {seconds: 60, left: 42, right: 336, top: 8, bottom: 90, labelWidth: 80, labelRows: 3};
const FAULT_WORDS = {killed: "killed", crashed: "crashed", ended: "ended", cannot_start: "cannot start", switched_off: "off", paused: "paused", cut_off: "cut"};
let writes = [], shownPosts = "";

function showPosts({posts, waiting}) {
  const wanted = JSON.stringify([posts, waiting]);
  if (wanted === shownPosts) return;
  shownPosts = wanted;
  const arrived = post => postRow(post, post.sent_at ? `after ${duration(1000 * (post.received_at - post.sent_at))}` : "");
  const rows = [...posts.map(arrived), ...waiting.map(post => postRow(post, "waits", "waits"))];
  $("posts").replaceChildren(...rows.reverse());
}

function postRow(post, time, className = "") {
  const row = make("li", "", {className});
  row.append(make("bdi", post.author, {className: "author"}), make("bdi", post.text, {title: post.text}), make("span", time, {className: "time"}));
  return row;
}

function showCrowd({cluster, traffic: {crowd, posts}}) {
  $("crowd").hidden = !crowd;
  if (!crowd) return;
  const {timelines, reached} = crowd, sentAt = posts.find(post => post.position === crowd.position)?.sent_at;
  const time = sentAt && reached === timelines ? ` in ${duration(1000 * (crowd.reached_at - sentAt))}` : "";
  setText($("crowd"), reached
    ? `${reached} of ${timelines} timelines got the post${time}.`
    : `${Math.min(timelines, openTimelines(cluster))} of ${timelines} timelines are open.`);
}

// `now`: Unix time, by the playground's clock.
function drawWaits({waiting_since, faults}, now) {
  const {seconds, left, right, top, bottom, labelWidth, labelRows} = CHART;
  writes = writes.filter(write => now - write.at - write.ms / 1000 < seconds);
  const waitingMs = waiting_since ? (now - waiting_since) * 1000 : 0;
  const longest = Math.max(waitingMs, ...writes.map(write => write.ms));
  const decades = Math.max(3, Math.min(5, Math.ceil(Math.log10(longest))));
  const x = at => Math.max(left, right - (now - at) / seconds * (right - left));
  const y = ms => bottom - Math.min(decades, Math.max(0, Math.log10(ms))) / decades * (bottom - top);
  const dot = (at, ms) => `M${x(at).toFixed(1)} ${y(ms).toFixed(1)}h0`;
  $("dots").setAttribute("d", writes.map(write => dot(write.at, write.ms)).join(""));
  $("waiting").setAttribute("d", waitingMs > 100 ? dot(waiting_since, waitingMs) : "");

  const scale = Array.from({length: decades + 1}, (_, n) => 10 ** n);
  $("scale").replaceChildren(...scale.flatMap(ms => [
    shape("line", {x1: left, x2: right, y1: y(ms), y2: y(ms)}),
    shape("text", {x: left - 4, y: y(ms) + 3, "text-anchor": "end"}, duration(ms)),
  ]));

  const labelledUntil = Array(labelRows).fill(Infinity);  // the left end of the labels in each row
  $("faults").replaceChildren(...faults.filter(fault => now - fault.at < seconds).reverse().flatMap(fault => {
    const at = x(fault.at), line = shape("line", {x1: at, x2: at, y1: top, y2: bottom});
    const row = labelledUntil.findIndex(end => at <= end);
    if (row < 0 || at - labelWidth < left) return [line];
    labelledUntil[row] = at - labelWidth;
    const label = `${fault.kind === "master" ? fault.host : fault.kind} ${FAULT_WORDS[fault.what]}`;
    return [line, shape("text", {x: at - 4, y: top + 11 * (row + 1), "text-anchor": "end"}, label)];
  }));

  const median = writes.map(write => write.ms).sort((a, b) => a - b)[writes.length >> 1];
  setText($("figures"), writes.length ? `median ${duration(median)}, max ${duration(longest)}` : "");
}

function shape(tag, attributes, text = "") {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  Object.entries(attributes).forEach(([name, value]) => element.setAttribute(name, value));
  element.textContent = text;
  return element;
}
