/**
 * Headers for the collector of traces, as OpenTelemetry has them set: `OTEL_EXPORTER_OTLP_TRACES_HEADERS`, else
 * `OTEL_EXPORTER_OTLP_HEADERS`.
 *
 *   api-key=3f2a...,Authorization=Bearer%20eyJh...         names and values, percent-encoded where they have to be
 *
 * They hold keys of hosted collectors, so no message shows what is in them.
 */
import { HutchError } from "../../base/errors.ts";
import { percentText } from "../../base/encoding/percent-text.ts";

const VARIABLES = ["OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS"] as const;
const NAME = /^[a-z0-9!#$%&'*+\-.^_`|~]+$/i;
const VALUE = /^[\x20-\x7e]*$/;

/** @throws HutchError `bad-config` */
export function traceHeadersIn(
  environment: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, string>> {
  const variable = VARIABLES.find((name) => (environment[name] ?? "").trim() !== "");
  if (variable === undefined) return {};
  const pairs = environment[variable]!.split(",").map((pair) => pair.trim());
  const headers = pairs.map((pair, index) => headerIn(pair, variable, index + 1));
  return Object.fromEntries(headers.filter((header) => header !== undefined));
}

/** `undefined` for nothing between two commas, or after the last. */
function headerIn(pair: string, variable: string, place: number): [string, string] | undefined {
  if (pair === "") return undefined;
  const equals = pair.indexOf("=");
  const name = pair.slice(0, Math.max(equals, 0)).trim();
  const value = percentText(pair.slice(equals + 1).trim());
  if (NAME.test(name) && value !== undefined && VALUE.test(value)) return [name, value];
  throw new HutchError(
    "bad-config",
    `${variable}: part ${place} is no header; want name=value, others behind a comma, and ` +
      "%25 %2C %20 for percent, comma and space",
  );
}
