/** Findings as text, for `hutch doctor` and `hutch status`. */
import type { Finding, FindingsReport, Note } from "../../administration/findings.ts";
import { counted } from "../console/table.ts";
import { styled, visible } from "../console/terminal.ts";

const SEVERITY_STYLES = { problem: "red", warning: "yellow", note: "dim" } as const;
/** The width of the labels of `hutch status`. */
const STATUS_INDENT = 12;
const DOCTOR_INDENT = 9;
const TEXT_WIDTH_MAX = 100;

/** The lines for the head of `hutch status`. */
export function briefFindingLines(report: FindingsReport, width: number): string[] {
  const { findings, versions } = report;
  return [
    ...(versions.length === 0
      ? []
      : labelled("version", versionsText(report), STATUS_INDENT, width)),
    ...findings.flatMap(({ severity, message }) =>
      labelled(severity, message, STATUS_INDENT, width),
    ),
    ...(findings.length === 0
      ? []
      : [" ".repeat(STATUS_INDENT) + styled("dim", "`hutch doctor` says what to do.")]),
  ];
}

export function doctorLines(report: FindingsReport, width: number): string[] {
  return [...findingLines(report, width), ...farLines(report, width), ...readOnlyLines(report)];
}

function farLines({ farNodes = [] }: FindingsReport, width: number): string[] {
  const [node, ...others] = farNodes;
  if (node === undefined) return [];
  const which = others.length === 0 ? `${node} is` : `${node} and ${others.length} more are`;
  const text = `${which} far away, so nearer replicas coordinate the writes. That is no fault.`;
  return labelled("Note:", text, "Note: ".length, width);
}

function readOnlyLines(report: FindingsReport): string[] {
  const [bucket, ...others] = report.readOnlyBuckets ?? [];
  if (bucket === undefined) return [];
  const which = others.length === 0 ? `${bucket} is` : `${bucket} and ${others.length} more are`;
  return [
    visible(`Note: bucket ${which} read-only. This command admits writers:`),
    visible(`  hutch buckets set ${bucket} --read-only false`),
  ];
}

function findingLines(report: FindingsReport, width: number): string[] {
  const { findings, notes = [], versions } = report;
  const checked = versions.length === 0 ? "" : ` Checked ${versionsText(report)}.`;
  const noted = notes.length === 0 ? "" : ` ${counted(notes.length, "note")}.`;
  const problems = findings.filter(({ severity }) => severity === "problem").length;
  const total = `${counted(problems, "problem")}, ${counted(findings.length - problems, "warning")}.`;
  return [
    ...findings.flatMap((finding) => entryLines(finding.severity, finding, width)),
    ...notes.flatMap((note) => entryLines("note", note, width)),
    (findings.length === 0 ? styled("green", "No findings.") : total) + noted + visible(checked),
  ];
}

function entryLines(
  label: keyof typeof SEVERITY_STYLES,
  { code, message, remedy }: Finding | Note,
  width: number,
): string[] {
  const gap = " ".repeat(DOCTOR_INDENT - label.length);
  return [
    styled(SEVERITY_STYLES[label], label) + gap + styled("bold", visible(code)),
    ...labelled("", message, DOCTOR_INDENT, width),
    ...labelled("", `Remedy: ${remedy}`, DOCTOR_INDENT, width),
    "",
  ];
}

/** The counts show when some nodes were not checked. */
function versionsText({ versions, clusterVersion }: FindingsReport): string {
  return [
    ...versions.map(({ version, nodes }) => `hutch ${version} on ${counted(nodes.length, "node")}`),
    ...(clusterVersion === undefined ? [] : [`cluster version ${clusterVersion}`]),
  ].join(", ");
}

/** Wraps the text beside its label. A command in backticks stays on one line. */
function labelled(label: string, text: string, indent: number, width: number): string[] {
  const places = Math.min(width, TEXT_WIDTH_MAX) - indent;
  const lines: string[] = [];
  for (const word of visible(text).match(/(?:`[^`]*`|\S)+/g) ?? []) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > places) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  const head =
    label === "problem" || label === "warning" ? styled(SEVERITY_STYLES[label], label) : label;
  return lines.map((line, at) =>
    at === 0 ? head + " ".repeat(indent - label.length) + line : " ".repeat(indent) + line,
  );
}
