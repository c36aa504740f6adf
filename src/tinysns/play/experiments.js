// The guided experiments. They use the same actions as the cards, and their buttons depend only on the cluster's state.

// Each returns the label of its button, what a click does (nothing while it is impossible), and whether that ends a fault.
const EXPERIMENTS = {
  "try-kill": ({cluster: {leader}}) => ({
    label: "Kill the leader",
    action: leader && (() => send("kill", {host: leader, kind: "master", post: "sent after the kill"})),
  }),

  "try-quorum": ({cluster: {hosts, leader, quorum}}) => {
    const off = hosts.find(host => host.votes && !host.on);
    if (off) return {label: `Switch on ${off.name}`, action: () => send("switch", {host: off.name, on: true}), undoes: true};
    // The leader goes last, to show that it cannot go on alone.
    const voters = hosts.filter(host => host.votes).map(host => host.name).reverse();
    const chosen = voters.toSorted((a, b) => (a === leader) - (b === leader)).slice(0, voters.length - quorum + 1);
    const orders = chosen.map(host => ["switch", {host, on: false, post: host === chosen.at(-1) ? "sent without a quorum" : ""}]);
    return {
      label: `Switch off ${count(chosen.length, "host")}`,
      action: leader && (() => inOrder(...orders)),
    };
  },

  "try-pause": ({cluster: {hosts, leader}}) => {
    const paused = hosts.find(host => host.paused);
    if (paused) return {label: `Resume ${paused.name}`, action: () => send("pause", {host: paused.name, paused: false}), undoes: true};
    return {
      label: "Pause it",
      action: leader && (() => send("pause", {host: leader, paused: true, post: "sent during the pause"})),
    };
  },

  "try-cut": ({cluster: {hosts, leader}}) => {
    if (hosts.some(host => host.is_cut_off)) return {label: "Reconnect all hosts", action: () => send("reconnect", {}), undoes: true};
    return {label: "Cut off the leader", action: leader && (() => cutOff(leader))};
  },

  // Only for an even number of voters: otherwise, one side would have a quorum.
  "try-split": ({cluster: {hosts, leader, quorum}}) => {
    if (hosts.some(host => host.is_cut_off)) return {label: "Join", action: () => send("reconnect", {}), undoes: true};
    const others = hosts.filter(host => host.votes && host.name !== leader).map(host => host.name);
    const side = [leader, ...others].slice(0, quorum - 1);
    return {label: "Split", action: leader && (() => send("cut", {hosts: side, post: "sent during the split"}))};
  },

  "try-crowd": ({cluster: {leader}, traffic: {crowd}}) => {
    if (crowd) return {label: "Send the crowd away", action: () => send("crowd", {present: false}), undoes: true};
    return {label: "Add a crowd", action: leader && (async () => { crowdWantsPost = await send("crowd", {present: true}); })};
  },
};

let crowdWantsPost = false;

// A leader steps down before a person can post. So the post goes with the order, and still reaches its log.
function cutOff(host) {
  return send("cut", {hosts: [host], post: host === view.cluster.leader ? "sent during the cut" : ""});
}

async function inOrder(...orders) {
  for (const order of orders) {
    if (!await send(...order)) return;
  }
}

function openTimelines({hosts, roles}) {
  const serving = hosts.filter(host => ["leader", "standby", "reader"].includes(roles[host.name]));
  return serving.reduce((sum, host) => sum + host.report.timelines, 0);
}

function showExperiments(view) {
  for (const [id, experiment] of Object.entries(EXPERIMENTS).filter(([id]) => $(id))) {
    const {label, action, undoes = false} = experiment(view);
    setText($(id), label);
    setAction($(id), action);
    $(id).classList.toggle("undo", undoes);
  }
  const {crowd} = view.traffic;
  if (crowdWantsPost && crowd && openTimelines(view.cluster) >= crowd.timelines) {
    crowdWantsPost = false;
    send("post", {text: "hello, crowd"});
  }
}
