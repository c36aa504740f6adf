// The past: the last failover as a table, with a row for each step and a column for each host. It never changes the cards.

const STEP_MS = 900;
const replay = {failover: null, step: Infinity, timer: 0};  // Infinity: the last step, also when more become known

function sentence({what, hosts, roles}, {old_term, term, leader, steps}) {
  const who = names(hosts), verb = (one, many) => `${who} ${hosts.length > 1 ? many : one}`;
  const hasAsked = steps.some(step => step.what === "asked" && step.hosts.includes(leader));  // not logged after a timeout
  const oldLeader = Object.keys(roles).find(host => roles[host] === "old_leader");
  return {
    led: `${who} leads in term ${old_term}`,
    killed: `${verb("is", "are")} killed`,
    crashed: verb("crashes", "crash"),
    ended: `the ${hosts.length > 1 ? `masters of ${who} end` : `master of ${who} ends`}`,
    cannot_start: verb("cannot start its master", "cannot start their masters"),
    switched_off: `${verb("is", "are")} switched off`,
    paused: verb("is paused, and sends no heartbeats", "are paused, and send no heartbeats"),
    cut_off: verb("is cut off, and reaches no quorum", "are cut off, and reach no quorum"),
    failed: `${who} fails, or loses its quorum`,
    no_quorum: "no quorum is left, so writes wait",
    started: verb("starts a new master", "start new masters"),
    resumed: `${verb("is", "are")} resumed${hosts.includes(oldLeader) ? `, and ${oldLeader} still calls itself leader` : ""}`,
    reconnected: `${verb("is", "are")} reconnected`,
    stepped_down: `${who} notices that it has no quorum, and steps down`,
    lost: `${verb("loses", "lose")} contact with ${steps[0].hosts[0]}`,
    asked: `${verb("asks", "ask")} for votes`,
    elected: `${who} ${hasAsked ? "" : "asks for votes, and "}is elected for term ${term}${oldLeader ? `; ${oldLeader} still calls itself leader of term ${old_term}` : ""}`,
    followed: `${verb("follows", "follow")} ${leader}`,
    back: `${verb("is", "are")} back, and ${hosts.length > 1 ? "follow" : "follows"} ${leader} in term ${term}`,
    durable: oldLeader ? `${leader} commits an entry on a quorum; ${oldLeader} cannot` : "a quorum has the waiting writes on disk",
    answered: "the waiting client has its answer",
  }[what];
}

function showFailover(failover, playsIfNew) {
  if (JSON.stringify(failover) === JSON.stringify(replay.failover)) return;
  const isNew = failover.term !== replay.failover?.term;
  replay.failover = failover;
  const {steps} = failover, hosts = Object.keys(steps[0].roles);
  const answered = steps.find(step => step.what === "answered");
  const time = new Date(failover.at * 1000).toLocaleTimeString("en-GB");
  $("when").textContent = `It happened at ${time}${answered ? `, and writes waited for ${duration(answered.ms)}` : ""}.`;
  const heads = make("tr");
  heads.append(...["time", ...hosts, "step"].map(text => make("th", text, {scope: "col"})));
  $("steps").tHead.replaceChildren(heads);
  $("steps").tBodies[0].replaceChildren(...steps.map((step, n) => stepRow(step, n, hosts)));
  const shown = Object.keys(ROLES).filter(role => steps.some(step => Object.values(step.roles).includes(role)));
  $("legend").replaceChildren(...shown.map(role => {
    const item = make("li", ROLES[role][0]), sign = make("span", ROLES[role][1], {ariaHidden: "true"});
    sign.dataset.role = role;
    item.prepend(sign);
    return item;
  }));
  $("steps").hidden = $("controls").hidden = false;
  if (!isNew) showStep(replay.step);
  else if (playsIfNew && !matchMedia("(prefers-reduced-motion: reduce)").matches) playFrom(0);
  else stopAt(Infinity);
}

function stepRow(step, n, hosts) {
  const row = make("tr", "", {onclick: () => stopAt(n)}), before = replay.failover.steps[n - 1];
  const time = make("th", before ? milliseconds(step.ms) : "before", {scope: "row"});
  if (step.last_ms > step.ms) time.title = `until ${milliseconds(step.last_ms)}`;
  const cells = hosts.map(host => {
    const role = step.roles[host], [word, sign] = ROLES[role];
    const cell = make("td", "", {title: `${host}: ${word}`, className: before && before.roles[host] !== role ? "changed" : ""});
    cell.dataset.role = role;
    cell.append(make("span", sign, {ariaHidden: "true"}), make("span", word, {className: "unseen"}));
    return cell;
  });
  row.dataset.what = step.what;
  row.append(time, ...cells, make("td", sentence(step, replay.failover)));
  return row;
}

function showStep(step) {
  const rows = [...$("steps").tBodies[0].rows], last = rows.length - 1, current = Math.min(step, last);
  replay.step = step;
  rows.forEach((row, n) => { row.ariaCurrent = n === step ? "step" : null; });
  setText($("play"), replay.timer ? "Stop" : "Play");
  setAction($("play"), () => replay.timer ? stopAt(current) : playFrom(current < last ? current + 1 : 0));
  setAction($("back"), current > 0 && (() => stopAt(current - 1)));
  setAction($("forward"), current < last && (() => stopAt(current + 1)));
}

function stopAt(step) {
  clearTimeout(replay.timer);
  replay.timer = 0;
  showStep(step);
  const shown = replay.failover.steps[step];
  setText($("spoken"), shown ? sentence(shown, replay.failover) : "");
}

function playFrom(step) {
  if (step >= replay.failover.steps.length) return stopAt(Infinity);
  clearTimeout(replay.timer);
  replay.timer = setTimeout(playFrom, STEP_MS, step + 1);
  showStep(step);
}
