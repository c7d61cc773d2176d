// What cannot be read on the page of a run: texts that cover one another, and texts that are cut off, in the diagram and around it.
// An expression whose value is a list of complaints.
(async () => {
  const wrong = new Set();
  const brief = (text) => JSON.stringify(text.trim().slice(0, 60));

  // The diagram is drawn once more. Each text that it writes is noted, and each upright line: in the strip of the whole run, and those
  // of the slider and the violation, which begin below the times. What is drawn over counts no more.
  const pen = CanvasRenderingContext2D.prototype, { fillText, fillRect, strokeRect, clearRect, beginPath, moveTo, lineTo, stroke } = pen;
  let labels = [], edges = [];
  // Arrows and crosses: a stroke counts once its path is drawn.
  let strokes = [], path = [], at = [0, 0];
  pen.beginPath = function () {
    path = [];
    return beginPath.call(this);
  };
  pen.moveTo = function (x, y) {
    at = [x, y];
    return moveTo.call(this, x, y);
  };
  pen.lineTo = function (x, y) {
    path.push([...at, x, y]);
    at = [x, y];
    return lineTo.call(this, x, y);
  };
  pen.stroke = function () {
    if (this.canvas.id === "diagram") strokes.push(...path);
    return stroke.call(this);
  };
  const noteLine = (canvas, x) => edges.push({ canvas, x });
  pen.clearRect = function (...area) {
    labels = labels.filter(({ canvas }) => canvas !== this.canvas);
    edges = edges.filter(({ canvas }) => canvas !== this.canvas);
    if (this.canvas.id === "diagram") strokes = [];
    return clearRect.apply(this, area);
  };
  pen.fillText = function (text, x, y) {
    const { width } = this.measureText(text), left = this.textAlign === "center" ? x - width / 2 : x;
    labels.push({ text, left, right: left + width, y, canvas: this.canvas });
    return fillText.call(this, text, x, y);
  };
  pen.fillRect = function (x, y, width, height) {
    if (width < 4 && (this.canvas.id === "overview" ? height > 30 : y > 0 && height >= this.canvas.clientHeight - 1)) noteLine(this.canvas, x + width / 2);
    return fillRect.call(this, x, y, width, height);
  };
  pen.strokeRect = function (x, y, width, height) {
    if (this.canvas.id === "overview") [x, x + width].forEach((edge) => noteLine(this.canvas, edge));
    return strokeRect.call(this, x, y, width, height);
  };
  document.getElementById("link").dispatchEvent(new Event("change"));
  for (let frames = 0; frames < 2; frames++) await new Promise(requestAnimationFrame);
  Object.assign(pen, { fillText, fillRect, strokeRect, clearRect, beginPath, moveTo, lineTo, stroke });
  if (labels.length < 5) wrong.add(`the diagram has ${labels.length} texts`);
  const NAMES = 76; // pixels that the lanes' names have
  /** Whether a stroke runs through the letters of a text: from above to below, or into it. */
  const isThrough = ([x1, y1, x2, y2], { left, right, y }) => {
    const steps = Math.ceil(Math.hypot(x2 - x1, y2 - y1));
    for (let i = 0; i <= steps; i++) {
      const across = x1 + ((x2 - x1) * i) / steps, down = y1 + ((y2 - y1) * i) / steps;
      if (Math.abs(down - y) < 4 && across > left + 0.5 && across < right - 0.5) return true;
    }
    return false;
  };
  labels.forEach((label, i) => {
    const { text, left, right, y, canvas } = label;
    const isAcross = canvas.id === "diagram" && left < NAMES && right > NAMES;
    if (right > canvas.clientWidth || left < 0 || y < 5 || y + 5 > canvas.clientHeight || isAcross) wrong.add(`${brief(text)} is cut off in the diagram`);
    // The times stand above the lines. A sign or a number has its place, whatever line is there.
    const canBeCrossed = canvas.id === "diagram" && (y < 16 || text.length < 3);
    if (!canBeCrossed && edges.some((edge) => edge.canvas === canvas && edge.x > left && edge.x < right)) wrong.add(`a line crosses ${brief(text)} in the ${canvas.id}`);
    if (canvas.id === "diagram" && !canBeCrossed && strokes.some((stroke) => isThrough(stroke, label))) wrong.add(`an arrow or a cross runs through ${brief(text)}`);
    for (const other of labels.slice(0, i)) {
      const covers = other.canvas === canvas && Math.abs(other.y - y) < 10 && left < other.right - 1 && other.left < right - 1;
      if (covers) wrong.add(`${brief(text)} covers ${brief(other.text)} in the diagram`);
    }
  });

  // The texts around it, line by line.
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), lines = [];
  while (texts.nextNode()) {
    const { data, parentElement } = texts.currentNode;
    if (!data.trim() || !parentElement.checkVisibility() || parentElement.closest("script, style, noscript, option, .unseen, #tip")) continue;
    const range = document.createRange();
    range.selectNodeContents(texts.currentNode);
    for (const { left, right, top, bottom } of range.getClientRects()) {
      for (let around = parentElement; around !== document.body; around = around.parentElement) {
        const isCut = getComputedStyle(around).overflowX !== "visible" && right > around.getBoundingClientRect().right + 1;
        if (isCut) wrong.add(`${brief(data)} is cut off`);
      }
      if (right > innerWidth + 1) wrong.add(`${brief(data)} is beyond the window`);
      lines.push({ data, left, right, top, bottom });
    }
  }
  // Letters are lower than their lines.
  const LEADING = 6;
  lines.sort((a, b) => a.top - b.top);
  lines.forEach((line, i) => {
    for (let next = i + 1; next < lines.length && lines[next].top < line.bottom - LEADING; next++) {
      const other = lines[next];
      if (other.left < line.right - 2 && line.left < other.right - 2) wrong.add(`${brief(line.data)} covers ${brief(other.data)}`);
    }
  });
  for (const field of document.querySelectorAll("input[placeholder]")) {
    if (!field.checkVisibility()) continue;
    const ruler = document.createElement("canvas").getContext("2d"), style = getComputedStyle(field);
    ruler.font = style.font;
    const room = field.clientWidth - parseFloat(style.paddingLeft) - parseFloat(style.paddingRight);
    if (ruler.measureText(field.placeholder).width > room) wrong.add(`${brief(field.placeholder)} is cut off`);
  }
  return [...wrong];
})()
