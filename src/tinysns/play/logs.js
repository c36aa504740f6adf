// Draws the end of a host's log, on its card and in lessons. The rows come from lessons/log_tail.py.

const ENTRY_SIGNS = {committed: "✓", uncommitted: "?", replaced: "✕"};
const ENTRY_KINDS = {
  election: "A new leader begins its term with an empty entry",
  probe: "This page measures the latency with writes that have no effect",
  retry: "A write that was sent again. It has the same number, so it has no effect",
};

function logTable(host, rows, heading) {
  const table = make("table", "", {className: "log", ariaLabel: `The last entries in the log of ${host}`});
  const state = make("th");
  state.append(make("span", "state", {className: "unseen"}));
  table.createTHead().insertRow().append(make("th", "#", {ariaLabel: "index"}), make("th", "term"), make("th", heading), state);
  table.createTBody().append(...rows.map(entryRow));
  return table;
}

function entryRow(entry, n, rows) {
  const {index, term, state, kind, text, more_writes, follows_gap} = entry;
  const row = make("tr", "", {className: `${state} ${kind}`, title: ENTRY_KINDS[kind] ?? text});
  const content = make("td", more_writes ? `${kind} +${number(more_writes)} ` : `${kind} `), sign = make("td", "", {title: state});
  if (kind) {
    content.append(make("bdi", text));
    sign.append(make("span", ENTRY_SIGNS[state], {ariaHidden: "true"}), make("span", state, {className: "unseen"}));
  } else {
    const isFirst = rows.findIndex(other => other.state === state) === n;
    content.textContent = {absent: isFirst ? `ends at ${entry.last_index}` : "–", unread: "not read"}[state] ?? "";
  }
  if (follows_gap) sign.append(make("span", ", after entries that are left out", {className: "unseen"}));
  row.classList.toggle("follows-gap", follows_gap);
  row.append(make("td", index), make("td", kind ? term : ""), content, sign);
  return row;
}

function showLogs({cluster, traffic: {logs}}) {
  for (const [host, rows] of Object.entries(logs)) {
    const place = cards.get(host).querySelector(".entries");
    const body = (place.firstChild ?? place.appendChild(logTable(host, [], "entry"))).tBodies[0];
    // Rows that stay the same keep their tooltip, and the place of a screen reader.
    rows.map(entryRow).forEach((row, n) => {
      if (!body.rows[n]) body.append(row);
      else if (!body.rows[n].isEqualNode(row)) body.rows[n].replaceWith(row);
    });
    while (body.rows.length > rows.length) body.deleteRow(-1);
  }
  const story = logStory(logs, cluster);
  setText($("log-story"), story);
  $("about-logs").hidden = Boolean(story);
}

// Returns a sentence about a post that is stuck behind a cut or was replaced; empty if there is none.
function logStory(logs, {hosts}) {
  const postOn = (host, state) => logs[host].find(row => row.kind === "post" && row.state === state);
  for (const {name, is_cut_off} of hosts) {
    const stuck = is_cut_off && postOn(name, "uncommitted"), replaced = postOn(name, "replaced");
    if (stuck) return `${name} has a post in entry ${stuck.index}, but cannot commit it without a quorum. End the cut, and watch that entry.`;
    if (replaced) return `${name} has replaced entry ${replaced.index} with that of a newer leader. The post was sent again, and counts only once.`;
  }
  return "";
}
