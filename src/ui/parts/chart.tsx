/** Lines over time (uPlot), in the colours of the page, with the newest values in words beside their names. */
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import UPlot from "uplot";

export interface Line {
  readonly name: string;
  /** A custom property or a colour. */
  readonly colour: string;
  /** `null` where there is no data. */
  readonly values: readonly (number | null)[];
}

export interface ChartProps {
  readonly title: string;
  readonly seconds: Line["values"];
  readonly lines: readonly Line[];
  /** 1 at the times when a node was down. */
  readonly shaded: Line["values"];
  readonly format: (value: number) => string;
  /** The minimum upper bound of the axis. */
  readonly topMin: number;
  /** The possible distances between the labels of the axis; decimal ones by default. */
  readonly steps?: readonly number[];
  /** In place of the lines while all of them are empty or zero. */
  readonly quiet: ComponentChildren;
}

const HEIGHT = 170;
/** Translucent, so that the grid stays visible. */
const SHADE = "#e5484d22";

export function Chart({ title, quiet, ...plot }: ChartProps) {
  const { lines, format } = plot;
  const isQuiet = lines.every(({ values }) => values.every((value) => !value));
  return (
    <figure class="card">
      <div class="card-head">
        <h2>{title}</h2>
        {!isQuiet && <Legend lines={lines} format={format} />}
      </div>
      {isQuiet ? <div class="chart chart-quiet">{quiet}</div> : <Plot {...plot} />}
      {!isQuiet && plot.shaded.includes(1) && (
        <p class="legend">
          <span>
            <i class="swatch is-area" style={{ background: SHADE }} aria-hidden="true" />a node was
            down
          </span>
        </p>
      )}
    </figure>
  );
}

type PlotProps = Omit<ChartProps, "title" | "quiet">;

function Plot(props: PlotProps) {
  const { seconds, shaded, lines } = props;
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | undefined>(undefined);
  const data = [
    seconds,
    shaded,
    ...lines.map(({ values }) => values),
  ] as unknown as UPlot.AlignedData;
  useEffect(() => {
    const element = place.current!;
    const made = new UPlot(optionsOf(props, element.clientWidth), data, element);
    plot.current = made;
    const watch = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    watch.observe(element);
    const redraw = (): void => made.redraw(true, true);
    const dark = window.matchMedia("(prefers-color-scheme: dark)");
    window.addEventListener("themechange", redraw);
    dark.addEventListener("change", redraw);
    return () => {
      watch.disconnect();
      window.removeEventListener("themechange", redraw);
      dark.removeEventListener("change", redraw);
      made.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(data));
  return <div class="chart" ref={place} aria-hidden="true" />;
}

function Legend({ lines, format }: Pick<ChartProps, "lines" | "format">) {
  return (
    <figcaption class="legend">
      {lines.map(({ name, colour, values }) => (
        <span key={name}>
          <i class="swatch" style={{ background: colour }} aria-hidden="true" />
          {name} <b>{newest(values, format)}</b>
        </span>
      ))}
    </figcaption>
  );
}

function newest(values: Line["values"], format: ChartProps["format"]): string {
  const value = values.at(-1) ?? null;
  return value === null ? "–" : format(value);
}

/** The minimum time window. It grows with the available data. */
const WINDOW_SECONDS = 60;

function optionsOf({ lines, format, topMin, steps }: PlotProps, width: number): UPlot.Options {
  const axis = {
    stroke: () => colourOf("var(--text-soft)"),
    grid: { stroke: () => colourOf("var(--line)"), width: 1 },
    ticks: { show: false },
    font: "11px system-ui, sans-serif",
  };
  return {
    width,
    height: HEIGHT,
    padding: [10, 28, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { range: (_, from, to) => [Math.min(from, to - WINDOW_SECONDS), to] },
      shade: { range: [0, 1] },
      y: { range: (_, __, top) => [0, Math.max(topMin, (top ?? 0) * 1.15)] },
    },
    axes: [
      {
        ...axis,
        grid: { show: false },
        size: 26,
        space: 70,
        values: "{HH}:{mm}:{ss}",
      },
      {
        ...axis,
        scale: "y",
        size: 76,
        space: 36,
        ...(steps && { incrs: [...steps] }),
        values: (_, ticks) => ticks.map((tick) => format(tick)),
      },
    ],
    series: [
      {},
      { scale: "shade", fill: () => colourOf(SHADE), width: 0, points: { show: false } },
      ...lines.map(({ colour }) => ({
        stroke: () => colourOf(colour),
        width: 1.5,
        points: { show: false, size: 4, filter: isolatedPoints },
      })),
    ],
  };
}

/** A value without a neighbour is part of no line, so it is drawn as a dot. */
function isolatedPoints({ data }: UPlot, series: number): number[] {
  const has = (index: number): boolean => typeof data[series]![index] === "number";
  return [...data[0].keys()].filter((index) => has(index) && !has(index - 1) && !has(index + 1));
}

/** A canvas resolves neither custom properties nor `light-dark()`, so an element resolves them. */
function colourOf(colour: string): string {
  const probe = document.body.appendChild(document.createElement("span"));
  probe.style.color = colour;
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}
