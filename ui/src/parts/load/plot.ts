/** Draws a chart with uPlot. Import this module lazily, so that the library stays out of the first page. */
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';

import { figure, isolated, tickLabel, ticks, type Chart, type Line } from '../../model/load';

/** With no more steps than this, each value has a point. */
const POINTS_MAXIMUM = 20;

export interface Content {
  chart: Chart;
  times: number[];
  period: [number, number];
}

export interface Plot {
  show(content: Content): void;
  destroy(): void;
}

/** The distances of the curves' area from the element's edges, in pixels. */
export interface Margins {
  left: number;
  right: number;
  top: number;
  bottom: number;
}

export interface Settings {
  margins: Margins;
  /** Plots with the same key share their cursor. */
  group: string;
  /** Gets the step under the cursor. */
  oncursor: (index: number | null) => void;
}

const token = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(name).trim();

/** Returns a token's colour with an opacity. The build shortens colours, so the browser parses them. */
function faded(canvas: CanvasRenderingContext2D, name: string, opacity: string): string {
  canvas.save();
  canvas.fillStyle = token(name);
  const colour = canvas.fillStyle;
  canvas.restore();
  return `${colour}${opacity}`;
}

/** Returns the peaks of all lines, then their averages, which are drawn above them. */
function data({ chart, times }: Content): uPlot.AlignedData {
  const aligned = (values: Line['average']) => times.map((_, index) => values[index] ?? null);
  return [
    times,
    ...chart.lines.map((line) => aligned(line.maximum)),
    ...chart.lines.map((line) => aligned(line.average)),
  ];
}

function series(lines: Line[]): uPlot.Series[] {
  const peaks = lines.map((line): uPlot.Series => ({
    width: 0,
    stroke: 'transparent',
    fill: (plot) => faded(plot.ctx, line.colour, '26'),
    points: { show: false },
  }));
  const averages = lines.map((line): uPlot.Series => {
    const stroke = () => token(line.colour);
    if (line.isLimit) return { stroke, width: 1, dash: [6, 4], points: { show: false } };
    return {
      stroke,
      width: 1.5,
      fill: (plot) => faded(plot.ctx, line.colour, '1f'),
      points: {
        size: 5,
        fill: stroke,
        show: (plot) => plot.data[0].length <= POINTS_MAXIMUM,
        filter: (plot, index, showsAll) => (showsAll ? null : isolated(plot.data[index] as Line['average'])),
      },
    };
  });
  return [{}, ...peaks, ...averages];
}

/** Creates a plot that fills `element`, and follows its size and the theme. Later contents must have the same lines. */
export function createPlot(element: HTMLElement, first: Content, { margins, group, oncursor }: Settings): Plot {
  let content = first;
  let scale = ticks(first.chart);
  const size = () => ({ width: element.clientWidth, height: element.clientHeight });
  const axis = {
    stroke: () => token('--ink-3'),
    font: `12px ${token('--sans')}`,
    grid: { stroke: () => token('--line'), width: 1 },
    ticks: { show: false },
    gap: 6,
  };
  const options: uPlot.Options = {
    ...size(),
    ms: 1,
    padding: [margins.top, margins.right, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false }, sync: { key: group } },
    scales: { x: { range: () => content.period }, y: { range: () => [0, scale.at(-1) ?? 1] } },
    axes: [
      {
        ...axis,
        size: margins.bottom,
        space: 72,
        grid: { show: false },
        values: (_plot, splits, _axis, _space, step) => splits.map((ms) => tickLabel(ms, step)),
      },
      {
        ...axis,
        size: margins.left,
        splits: () => scale,
        values: (_plot, splits) => splits.map((value) => figure(value, content.chart.unit)),
      },
    ],
    series: series(first.chart.lines),
    hooks: { setCursor: [(plot) => oncursor(plot.cursor.idx ?? null)] },
  };
  const plot = new uPlot(options, data(first), element);
  const sizes = new ResizeObserver(() => {
    if (element.clientWidth && element.clientWidth !== plot.width) plot.setSize(size());
  });
  sizes.observe(element);
  const theme = new MutationObserver(() => plot.redraw(false));
  theme.observe(document.documentElement, { attributeFilter: ['data-theme'] });
  return {
    show(next) {
      if (next === content) return;
      content = next;
      scale = ticks(next.chart);
      plot.setData(data(next));
    },
    destroy() {
      sizes.disconnect();
      theme.disconnect();
      plot.destroy();
    },
  };
}
