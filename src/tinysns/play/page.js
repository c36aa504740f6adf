// Starts the page as a playground, a watched cluster or a saved replay. `view` is the last PageState of live.py.

let view = null, refusal = "", aheadSeconds = 0;

// Returns whether the playground has accepted the order.
async function send(path, body) {
  try {
    const answer = await fetch(path, {method: "POST", body: JSON.stringify(body)});
    refusal = answer.ok ? "" : await answer.text();
    showNotice();
    return answer.ok;
  } catch {
    return false;  // the playground has ended, which the status line shows
  }
}

function showNotice() {
  if (view) setText($("notice"), [refusal, ...view.problems].filter(Boolean).join("\n"));
}

function reveal(isPlayground, unwanted) {
  if (!isPlayground) document.title = $("name").textContent = "Tiny SNS";
  document.querySelectorAll(unwanted).forEach(element => element.remove());
  document.querySelector("main").hidden = false;
}

function show(next) {
  const {cluster, traffic, failover} = next;
  const unfit = [".watch", cluster.voters > 1 ? ".single" : ".several", ...cluster.voters % 2 ? [".even"] : []];
  if (!view) reveal(traffic, traffic ? unfit.join() : ".play");
  if (failover) showFailover(failover, view !== null);
  $("outdated").hidden = !(failover && cluster.hosts.some(host => host.report?.term > failover.term));
  view = next;
  showStatus(view);
  showHosts(view);
  showNotice();
  if (!traffic) return;
  aheadSeconds = view.now - Date.now() / 1000;
  writes.push(...traffic.writes);
  showLogs(view);
  showExperiments(view);
  showPosts(traffic);
  showCrowd(view);
  showLessons(traffic);
}

// No card may go on showing a leader. The browser tries to connect again by itself.
function showEnd() {
  const [what, command] = $("experiments") ? ["The playground", "sns play"] : ["This page", "sns watch"];
  view = null;
  writes = [];
  cards.clear();
  $("hosts").replaceChildren();
  document.querySelectorAll("#experiments button, #questions button").forEach(button => setAction(button, null));
  $("status").dataset.role = "off";
  setText($("headline"), `${what} has ended.`);
  setText($("detail"), `To start another one, run: ${command}`);
  setText($("notice"), "");
}

async function post(event) {
  event.preventDefault();
  const text = $("text").value;
  $("text").value = "";
  if (!await send("post", {text}) && !$("text").value) $("text").value = text;
}

const saved = JSON.parse($("saved").textContent);
if (saved) {
  reveal(false, ".live");
  $("intro").textContent = `A failover of ${new Date(saved.at * 1000).toLocaleDateString("en-GB", {dateStyle: "long"})}`;
  showFailover(saved, false);
} else {
  $("form").onsubmit = post;
  Object.assign(new EventSource("live"), {onmessage: event => show(JSON.parse(event.data)), onerror: showEnd});
  setInterval(() => view?.traffic && drawWaits(view.traffic, Date.now() / 1000 + aheadSeconds), 250);
}
