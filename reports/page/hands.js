// What a reader points at, and what pointing, dragging and turning the wheel do to the diagram.

/** What stands at a point of a diagram. */
function thingAt(diagram, x, y) {
  const { run } = diagram;
  const mark = diagram.drawn.marks.find((mark) => x >= mark.x - 2 && x <= mark.x + mark.width && y >= mark.y && y < mark.y + mark.height);
  if (mark) return mark.what;
  const lane = diagram.rows.findIndex((row) => row && y >= row.top && y < row.top + row.height);
  if (lane > run.servers) {
    let best = null, least = 6;
    run.operations.spans.within(diagram.time(x - 8), diagram.time(x + 8), (i) => {
      if (run.operations.client[i] !== lane) return;
      const box = diagram.operationBox(i);
      const away = Math.max(box.x - x, x - box.x - box.width, 0) + Math.max(box.y - y, y - box.y - box.height, 0);
      if (away < least) [best, least] = [{ kind: "operation", i }, away];
    });
    if (best) return best;
    const hold = run.holds.findIndex((hold) => hold.lane === lane && hold.since <= diagram.time(x) && hold.until >= diagram.time(x));
    if (hold >= 0) return { kind: "hold", i: hold };
  }
  let best = null, least = 6;
  for (const i of diagram.drawn.messages) {
    const [x1, y1, x2, y2] = diagram.ends(i);
    const until = run.messages.lost[i] ? y1 + Math.sign(y2 - y1) * 18 : y2;
    const [dx, dy] = [x2 - x1, until - y1];
    const share = Math.min(1, Math.max(0, ((x - x1) * dx + (y - y1) * dy) / (dx * dx + dy * dy || 1)));
    const away = Math.hypot(x - x1 - share * dx, y - y1 - share * dy);
    if (away < least) [best, least] = [{ kind: "message", i }, away];
  }
  return best ?? (lane > 0 ? { kind: "lane", i: lane, at: diagram.time(x) } : null);
}

/** Lets a reader's hands move a diagram and choose from it. `thingAt(diagram, x, y)` returns what is at a point. */
function listen(diagram, thingAt) {
  const { canvas, overview, told } = diagram;
  let held = null;
  const letGo = () => {
    held = null;
    diagram.isHeld = false;
    diagram.redraw();
  };
  canvas.addEventListener("pointerdown", (event) => {
    held = { x: event.offsetX, from: diagram.view.from, to: diagram.view.to, moved: false };
    diagram.isHeld = true;
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!held) return told.over(event.offsetX > diagram.left ? thingAt(diagram, event.offsetX, event.offsetY) : null, event.offsetX, event.offsetY);
    const by = event.offsetX - held.x;
    if (Math.abs(by) > 4) held.moved = true;
    if (held.moved) {
      const us = (by * (held.to - held.from)) / diagram.room;
      diagram.show(held.from - us, held.to - us);
    }
  });
  canvas.addEventListener("pointerup", (event) => {
    if (held && !held.moved && event.offsetX > diagram.left) told.clicked(thingAt(diagram, event.offsetX, event.offsetY), diagram.time(event.offsetX));
    letGo();
  });
  canvas.addEventListener("pointercancel", letGo);
  canvas.addEventListener("pointerleave", () => told.over(null));
  canvas.addEventListener("dblclick", (event) => diagram.zoom(0.25, diagram.time(event.offsetX)));
  canvas.addEventListener("wheel", (event) => {
    if (event.ctrlKey || event.metaKey) {
      event.preventDefault();
      diagram.zoom(Math.exp(Math.max(-60, Math.min(60, event.deltaY)) / 100), diagram.time(event.offsetX));
    } else if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
      event.preventDefault();
      diagram.pan(event.deltaX / diagram.room);
    }
  }, { passive: false });
  const jump = (event) => {
    if (event.buttons !== 1) return;
    const at = ((event.offsetX - diagram.left) / diagram.room) * diagram.run.end;
    const span = diagram.view.to - diagram.view.from;
    diagram.show(at - span / 2, at + span / 2);
  };
  overview.addEventListener("pointerdown", jump);
  overview.addEventListener("pointermove", jump);
  new ResizeObserver(() => diagram.redraw()).observe(canvas.parentElement);
}
