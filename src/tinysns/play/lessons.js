// The lessons, in a dialog. The playground runs one at a time, and each open page shows its lines.

let shownLesson = "";

function showLessons({questions, lesson}) {
  $("try-lessons").onclick = () => $("lessons").showModal();
  if (!$("questions").children.length) {
    $("questions").append(...Object.entries(questions).map(([name, [question]]) => make("button", question, {name})));
  }
  for (const button of $("questions").children) {
    button.ariaPressed = button.name === lesson?.name;
    setAction(button, !lesson?.is_running && (() => send("lesson", {name: button.name})));
  }
  const wanted = JSON.stringify(lesson);
  if (wanted === shownLesson) return;
  shownLesson = wanted;
  $("lesson").hidden = !lesson;
  if (lesson) showLines(lesson, questions[lesson.name][1]);
}

function showLines({lines, is_running}, rule) {
  setText($("rule"), rule);
  const parts = [];
  for (const {kind, text, logs, is_first_difference} of lines) {
    if (kind === "part") parts.push([make("h3", text), make("ol")]);
    if (!["step", "logs", "wrong", "right"].includes(kind)) continue;
    const item = parts.at(-1)[1].appendChild(make("li", text, {className: kind}));
    item.append(...Object.entries(logs).map(([host, rows]) => logTable(host, rows, `log of ${host}`)));
    if (is_first_difference) markDifference(parts.map(([, list]) => list.querySelectorAll(".step")));
  }
  $("parts").replaceChildren(...parts.map(part => {
    const section = make("section");
    section.append(...part);
    return section;
  }));
  setText($("broken"), lines.find(line => line.kind === "code")?.text ?? "");
  const last = lines.at(-1), isStarting = !last || last.kind === "part";
  $("why").className = is_running ? "" : last.kind;
  setText($("why"), !is_running ? last.text : isStarting ? "Starting three hosts …" : "Running …");
}

// Marks the last step of the second run, and the step of the first run that has the same number.
function markDifference([first, second]) {
  for (const steps of [first, second]) steps[second.length - 1]?.append(" ", make("mark", "◆ the runs part here"));
}
