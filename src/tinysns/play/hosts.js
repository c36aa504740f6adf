// The present: the status line, and a card for each host.

const cards = new Map();
const DOWN_ROLES = ["off", "paused", "killed", "crashed", "ended", "cannot_start"];  // the card shows an earlier answer

function showStatus({cluster, traffic}) {
  const {writes, headline, detail, leader} = cluster;
  const posts = !leader && traffic?.waiting.length;
  const waiting = posts ? `, ${count(posts, "post")} ${posts === 1 ? "waits" : "wait"}` : "";
  $("status").dataset.role = {succeed: "leader", await_election: "searching", unknown: "searching"}[writes] ?? "off";
  setText($("headline"), headline + waiting);
  setText($("detail"), detail);
}

function showHosts({cluster, traffic}) {
  for (const [name, card] of cards) {
    if (cluster.hosts.some(host => host.name === name)) continue;
    card.remove();
    cards.delete(name);
  }
  for (const host of cluster.hosts) {
    if (!cards.has(host.name)) cards.set(host.name, addCard(host.name, traffic));
    showCard(cards.get(host.name), host, cluster.roles[host.name], traffic);
    const network = cards.get(host.name).querySelector(".network");
    if (network) showNetwork(network, host, cluster.hosts);
  }
  $("about-readers").hidden = cluster.hosts.every(host => host.votes);
}

function addCard(name, canChange) {
  const card = $("card").content.firstElementChild.cloneNode(true);
  card.dataset.host = card.querySelector("h2").textContent = name;
  if (canChange) card.querySelector(".switch").ariaLabel = `Power of ${name}`;
  else card.querySelector(".switch").remove();
  if (!canChange || view.cluster.hosts.length === 1) card.querySelector(".network").remove();
  return $("hosts").appendChild(card);
}

// `role` is undefined for a host that has only a router.
function showCard(card, host, role, canChange) {
  card.dataset.role = role ?? "";
  card.classList.toggle("is-down", DOWN_ROLES.includes(role));
  setText(card.querySelector(".role"), ROLES[role]?.[0] ?? "");
  const {term, position, timelines} = host.report ?? {};
  const figures = [term, position, [...DOWN_ROLES, "starting"].includes(role) ? undefined : timelines];
  card.querySelector("dl").hidden = !role;
  card.querySelectorAll("dd").forEach((cell, n) => setText(cell, figures[n] === undefined ? "–" : number(figures[n])));
  for (const [kind, pid] of Object.entries(host.pids)) {
    const row = card.querySelector(`.${kind}`) ?? card.appendChild(processRow(host.name, kind, canChange));
    row.classList.toggle("down", !pid);
    setText(row.querySelector("small"), !pid ? "" : host.paused && kind !== "router" ? "paused" : `pid ${pid}`);
    if (canChange) setAction(row.querySelector(".kill"), pid && (() => send("kill", {host: host.name, kind})));
  }
  if (!canChange) return;
  const power = card.querySelector(".switch"), pause = card.querySelector(".pause");
  power.setAttribute("aria-checked", host.on);
  power.title = host.on ? "Switch off" : "Switch on";
  setAction(power, () => send("switch", {host: host.name, on: !host.on}));
  setText(pause, host.paused ? "resume" : "pause");
  pause.ariaLabel = `${pause.textContent} the master of ${host.name}`;
  setAction(pause, host.pids.master && (() => send("pause", {host: host.name, paused: !host.paused})));
}

function showNetwork(row, {name, on, cut_from, is_cut_off}, hosts) {
  const reached = hosts.filter(other => other.on && other.name !== name && !cut_from.includes(other.name)).map(other => other.name);
  const text = row.querySelector("span"), button = row.querySelector("button");
  row.classList.toggle("is-cut", is_cut_off);
  setText(text, on ? `reaches ${reached.length === hosts.length - 1 ? "all" : reached.join(" ") || "none"}` : "network");
  setText(button, is_cut_off ? "join" : "cut");
  button.title = button.ariaLabel = is_cut_off ? `Reconnect ${name}` : `Cut ${name} off from the other hosts`;
  setAction(button, () => is_cut_off ? send("reconnect", {host: name}) : cutOff(name));
}

function processRow(host, kind, canChange) {
  const row = make("div", "", {className: `process ${kind}`});
  row.append(make("span", kind), make("small"));
  if (canChange && kind === "master") {
    row.append(make("button", "", {className: "pause", title: "The slave pauses with it, or it would kill the silent master"}));
  }
  if (canChange) row.append(make("button", "kill", {className: "kill", ariaLabel: `kill the ${kind} of ${host}`}));
  return row;
}
