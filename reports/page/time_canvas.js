// The base of the diagrams: a canvas with a time axis, a window that the reader moves, and labels
// that never overlap. A subclass implements `draw()`, and sets `height`, `pen`, `drawn.labels` and
// `lines` (the x positions of the vertical lines that labels avoid) before it draws a label.

const RIGHT = 14;
const RULER = 24;
const SHORTEST_US = 200;
const SHORTEST_PART = 9; // letters of a text that still say something
const GAP = 3; // between two texts, which would be read as one otherwise
const HALF_LINE = 6; // of a text, above and below its middle
const BARB = 3; // of an arrow, beside its line

class TimeCanvas {
  /** `told` receives the reader's actions. `left` is the width of the lanes' names in pixels. */
  constructor(run, canvas, overview, told, left) {
    Object.assign(this, { run, canvas, overview, told, left });
    this.view = { from: 0, to: run.end };
    this.moment = 0;
    this.hits = []; // the times of the search's matches
    this.arrows = []; // the line segments that labels avoid
    this.colours = palette();
    this.measure(canvas);
  }

  x(at) { return this.left + ((at - this.view.from) * this.room) / (this.view.to - this.view.from); }
  time(x) { return this.view.from + ((x - this.left) * (this.view.to - this.view.from)) / this.room; }

  // ---- moving ----

  show(from, to) {
    const span = Math.min(this.run.end, Math.max(SHORTEST_US, to - from));
    const start = Math.min(Math.max(0, from), this.run.end - span);
    this.view = { from: start, to: start + span };
    this.redraw();
  }

  zoom(factor, about = this.moment) {
    const { from, to } = this.view;
    const middle = about >= from && about <= to ? about : (from + to) / 2;
    const span = Math.min(this.run.end, Math.max(SHORTEST_US, (to - from) * factor));
    const share = (middle - from) / (to - from);
    this.show(middle - share * span, middle + (1 - share) * span);
  }

  pan(share) {
    const by = (this.view.to - this.view.from) * share;
    this.show(this.view.from + by, this.view.to + by);
  }

  /** Brings a moment into the window, which may be narrowed to `span`. */
  visit(at, span = this.view.to - this.view.from) {
    if (span !== this.view.to - this.view.from || at < this.view.from || at > this.view.to) {
      this.show(at - span * 0.6, at + span * 0.4);
    } else this.redraw();
  }

  redraw() {
    if (this.pending) return;
    this.pending = requestAnimationFrame(() => {
      this.pending = null;
      // A hidden canvas has no width. It is drawn when it reappears, because that resizes it.
      if (this.canvas.parentElement.clientWidth) this.draw();
    });
  }

  // ---- drawing ----

  measure(canvas) {
    this.width = canvas.parentElement.clientWidth;
    this.room = this.width - this.left - RIGHT;
  }

  prepare(canvas, height) {
    this.measure(canvas);
    const scale = window.devicePixelRatio || 1;
    const { width } = this;
    const [w, h] = [Math.round(width * scale), Math.round(height * scale)];
    if (canvas.width !== w || canvas.height !== h) {
      canvas.width = w;
      canvas.height = h;
      canvas.style.height = `${height}px`;
    }
    const pen = canvas.getContext("2d");
    pen.setTransform(scale, 0, 0, scale, 0, 0);
    pen.clearRect(0, 0, width, height);
    pen.font = '11px system-ui, "DejaVu Sans", sans-serif';
    pen.textBaseline = "middle";
    return pen;
  }

  /**
   * Writes a text where it is whole, covers no other, and no line or arrow runs through it; says whether it did. All that stands among
   * the lanes goes through here. A sign has its place, whatever is there.
   */
  label(text, x, y, colour, { isOutlined = false, isSign = false } = {}) {
    const { pen } = this, width = pen.measureText(text).width;
    if (x < this.left || x + width > this.width || !this.isFree(x - GAP, y, width + 2 * GAP, isSign ? [] : this.lines) || (!isSign && this.isCrossed(x, y, width))) return false;
    this.drawn.labels.push({ x, y, width, text });
    if (isOutlined) {
      pen.lineWidth = 3.5;
      pen.strokeStyle = this.colours.sheet;
      pen.strokeText(text, x, y);
    }
    pen.fillStyle = colour;
    pen.fillText(text, x, y);
    return true;
  }

  isFree(x, y, width, lines = this.lines) {
    return !this.drawn.labels.some((label) => Math.abs(label.y - y) < 12 && label.x < x + width && label.x + label.width > x)
      && !(y > RULER && lines.some((line) => line > x && line < x + width));
  }

  /** Whether an arrow runs through a text. */
  isCrossed(x, y, width) {
    const top = y - HALF_LINE, bottom = y + HALF_LINE;
    return this.arrows.some(([x1, y1, x2, y2]) => {
      if (Math.max(y1, y2) < top || Math.min(y1, y2) > bottom || Math.max(x1, x2) < x - BARB || Math.min(x1, x2) > x + width + BARB) return false;
      // Between which points it is as high as the text.
      const at = (level) => x1 + (x2 - x1) * Math.min(1, Math.max(0, (level - y1) / (y2 - y1)));
      return Math.max(at(top), at(bottom)) > x - BARB && Math.min(at(top), at(bottom)) < x + width + BARB;
    });
  }

  /** Where a text can stand between the upright lines, each place with its room. */
  places(x, room) {
    const lines = this.lines.filter((line) => line > x - GAP && line < x + room);
    return [x, ...lines.map((line) => line + GAP + 2)].map((left, i) => ({ left, room: (lines[i] === undefined ? x + room : lines[i] - GAP - 1) - left }));
  }

  /** A text, if a good part of it fits. */
  text(text, x, y, room, colour, options) {
    const places = this.places(x, Math.min(room, this.width - x - 2));
    let shown = plain(text, 300);
    const { width } = this.pen.measureText(shown);
    const { left, room: most } = places.find((place) => place.room >= width) ?? places.reduce((widest, place) => (place.room > widest.room ? place : widest));
    if (most < 12) return;
    if (width > most) {
      let letters = Math.floor((shown.length * most) / width) + 1;
      do shown = plain(text, --letters); while (letters >= SHORTEST_PART && this.pen.measureText(shown).width > most);
      if (letters < SHORTEST_PART) return;
    }
    this.label(shown, left, y, colour, options);
  }

  /** The first of several texts that fits whole. */
  textThatFits(texts, x, y, room, colour) {
    const places = this.places(x, room);
    texts.some((text) => {
      const { width } = this.pen.measureText(text);
      // Beside the arrows that begin at the same place.
      return places.some((place) => [0, 8, 16, 28, 44].some((by) => width + by <= place.room && this.label(text, place.left + by, y, colour)));
    });
  }

  drawRuler() {
    const { pen, colours, view } = this;
    const span = view.to - view.from;
    const rough = (span * 95) / this.room;
    const power = 10 ** Math.floor(Math.log10(rough));
    const tick = [1, 2, 5, 10].find((step) => step * power >= rough) * power;
    const digits = Math.max(0, Math.min(6, 6 - Math.floor(Math.log10(tick))));
    for (let at = Math.ceil(view.from / tick) * tick; at <= view.to; at += tick) {
      const x = this.x(at);
      pen.fillStyle = colours.line;
      pen.fillRect(Math.round(x), 0, 1, this.height);
      this.label(`${(at / 1e6).toFixed(digits)} s`, x + 5, 11, colours.soft);
    }
  }

  drawViolation() {
    const { run, pen, colours } = this;
    const at = run.violationAt;
    if (at !== null) {
      const x = this.x(at);
      pen.fillStyle = colours.bad;
      pen.fillRect(x - 1, RULER - 6, 2, this.height);
      const { check } = run.violation, width = pen.measureText(check).width;
      [x + 6, x - 6 - width].some((left) => this.label(check, left, this.height - 9, colours.bad));
    }
  }

  /** Draws the line at the selected time. */
  drawMoment() {
    const { pen, colours } = this;
    pen.fillStyle = colours.ink;
    const x = this.x(this.moment);
    pen.fillRect(Math.round(x), RULER - 6, 1, this.height);
    pen.beginPath();
    pen.moveTo(x - 5, RULER - 6); pen.lineTo(x + 6, RULER - 6); pen.lineTo(x + 0.5, RULER + 1);
    pen.fill();
  }

  /** The color of faults in the strip of the whole run. */
  get faultColour() { return this.colours.bad; }

  /** Draws the strip of the whole run, with the subclass's `drawSummary(pen, x, edges)` in it. */
  drawOverview() {
    const { run, colours } = this;
    const pen = this.prepare(this.overview, 34);
    const width = this.room;
    const x = (at) => this.left + (at / run.end) * width;
    pen.fillStyle = colours.wash;
    pen.fillRect(this.left, 0, width, 34);
    const frame = { left: x(this.view.from) + 0.75, width: Math.max(3, x(this.view.to) - x(this.view.from) - 1.5) };
    // What stands upright in the line, and no name may be under.
    const edges = [frame.left, frame.left + frame.width, x(run.violationAt ?? 0)].sort((a, b) => a - b);
    this.drawSummary(pen, x, edges);
    pen.fillStyle = this.faultColour;
    for (const fault of run.faults) pen.fillRect(x(fault.since), 3, Math.max(1.5, x(fault.until) - x(fault.since)), 5);
    pen.fillStyle = colours.ink;
    pen.globalAlpha = this.hits.length > 300 ? 0.15 : 0.8;
    for (const at of this.hits) pen.fillRect(x(at), 9, 1.5, 16);
    pen.globalAlpha = 1;
    const at = run.violationAt;
    if (at !== null) {
      pen.fillStyle = colours.bad;
      pen.fillRect(x(at) - 1, 0, 2.5, 34);
    }
    pen.strokeStyle = colours.ink;
    pen.lineWidth = 1.5;
    pen.strokeRect(frame.left, 0.75, frame.width, 32.5);
    pen.fillStyle = colours.soft;
    pen.fillText("whole run", 12, 17);
  }
}
