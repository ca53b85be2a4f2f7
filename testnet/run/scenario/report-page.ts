/** The report of a scenario as a page for people. */
import { basename, relative, sep } from "node:path";
import { plural } from "../../../src/cli/format.ts";
import { writeCountsText } from "../../judge/checkers/write-counts.ts";
import { testnetLimits } from "../../lab/limits.ts";
import { gossipText } from "../maelstrom/figures.ts";
import { clientName } from "../maelstrom/message-journal.ts";
import { activityOf } from "./activity.ts";
import { marksOf, markText } from "./picture/marks.ts";
import { messagesSvg } from "./picture/messages.ts";
import { element, escapeXml, seconds, type Span } from "./picture/svg.ts";
import { findFailure, historyMs, type ScenarioReport, type StepResult } from "./recorder.ts";
import { recoveryCriterion, type RecoveryTime, recoveryTimes } from "./recovery-times.ts";
import { idleFaultsText } from "./summary.ts";
import { periodText, timeAfter } from "./time-of-day.ts";
import { timelineSvg } from "./timeline.ts";
import { otherWarningsOf } from "./warnings.ts";
import { doubtText, groupCountText } from "./write-fates.ts";

const style = `
  body { font: 15px/1.5 system-ui, sans-serif; color: #24292f; max-width: 1200px; margin: 2rem auto; padding: 0 1rem; }
  h1 { font-size: 1.4rem; margin-bottom: 0; } h2 { font-size: 1.1rem; margin: 2rem 0 0.5rem; }
  svg { width: 100%; height: auto; } .failed { color: #cf222e; } .facts { color: #57606a; margin-top: 0; }
  li, pre { overflow-wrap: anywhere; white-space: pre-wrap; } pre { font-size: 12px; }
  summary { cursor: pointer; }
  .verdict { border-left: 4px solid; padding: 0.5rem 1rem; margin: 0.5rem 0 1rem; }
  .verdict pre { color: #24292f; font-size: 13px; margin: 0.25rem 0 0; max-height: 20rem; overflow: auto; }
  .verdict.failed { background: #fff5f5; } .passed { color: #1a7f37; background: #f0fbf3; }
  .inconclusive, .warning { color: #7d4e00; background: #fff8e1; }
  table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
  th, td { text-align: left; padding: 0.2rem 2rem 0.2rem 0; border-bottom: 1px solid #d8dee4; }
  td:not(:first-child, :last-child) { white-space: nowrap; }
  h1, p, .verdict { overflow-wrap: anywhere; } .wide { overflow-x: auto; } .wide > svg { min-width: 900px; }
  @media (max-width: 930px) {
    .wide:has(svg)::before { content: "Scroll sideways to see all of it."; color: #57606a; font-size: 13px; }
  }
  @media (max-width: 700px) {
    table { font-size: 13px; } th, td { padding-right: 0.6rem; } ol { padding-left: 1.5rem; }
    td:not(:first-child, :last-child) { white-space: normal; } .verdict pre { max-height: none; }
  }`;

/** A longer diagram is split, so that the names of its columns stay in sight. */
const messagesPerPicture = 30;

/** Links are relative to `folder`, in which the page will be. */
export function reportPage(report: ScenarioReport, folder = "."): string {
  const { title, file, nodes, tookMs, steps, logs, gossip, startedAt } = report;
  const moment = failureSpan(report);
  const checks = marksOf(steps).map((mark) => {
    const attributes = mark.ok ? {} : { class: "failed" };
    return element("li", attributes, escapeXml(markText(mark)));
  });
  const body = [
    element("h1", {}, escapeXml(title)),
    facts(
      `${basename(file)}, ${plural(nodes, "node")}, ${seconds(tookMs)}${startedAt === undefined ? "" : ` from ${startedAt}`}`,
    ),
    verdictBanner(report),
    ...otherWarningsOf(steps).map((warning) => banner("warning", "Warning", warning)),
    ...[idleFaultsText(steps), gossip && gossipText(gossip)].flatMap((text) =>
      text ? text.split("\n").map(facts) : [],
    ),
    ...filesSection(report, folder),
    ...writesSection(report),
    ...messagesSection(report),
    element("h2", {}, "Timeline"),
    wide(timelineSvg(report)),
    ...(moment === undefined
      ? []
      : [element("h2", {}, "Around the failure"), wide(timelineSvg(report, moment))]),
    element("h2", {}, "Checks"),
    element("ol", {}, checks.join("")),
    ...timesSection(report),
    ...recoverySection(report),
    ...activitySection(report),
    ...firstMessagesSection(report, folder),
    element("h2", {}, "Steps"),
    section(plural(steps.length, "step"), steps.map(stepLine).join("\n")),
    element("h2", {}, "Logs"),
    facts("These are the last 64 KiB of each log."),
    ...logs.map((log, node) => section(`node ${node}`, log)),
  ];
  return page(title, body);
}

export function messagesPage({ title, messages, faults }: ScenarioReport): string {
  const first = messages?.first ?? [];
  const pictures = Map.groupBy(first, (_, at) => Math.floor(at / messagesPerPicture));
  return page(`Messages of ${title}`, [
    element("h1", {}, escapeXml(`Messages of ${title}`)),
    facts(`${drawnText(first.length)} Time runs downwards. Hover over a message to read it.`),
    ...Array.from(pictures.values(), (part) => wide(messagesSvg(part, faults))),
  ]);
}

function drawnText(count: number): string {
  if (count === 0)
    return "No messages are drawn; those of an interrupted run are in messages.jsonl.";
  return count < testnetLimits.diagramMessagesMax
    ? `The run had ${plural(count, "message")}.`
    : `Only the first ${count} messages are drawn; messages.jsonl has the later ones too.`;
}

function page(title: string, body: readonly string[]): string {
  const head = `<meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1"><title>${escapeXml(title)}</title><style>${style}</style>`;
  return `<!doctype html>\n<html lang="en"><head>${head}</head><body>\n${body.join("\n")}\n</body></html>\n`;
}

function verdictBanner({ ok, inconclusive, steps, verdict }: ScenarioReport): string {
  if (inconclusive !== undefined) return banner("inconclusive", "Inconclusive", inconclusive);
  if (ok) return banner("passed", verdict ?? "All checks held", "");
  const failure = findFailure(steps);
  if (verdict === undefined)
    return banner("failed", failure ? `Failed: ${failure.text}` : "Failed", failure?.seen ?? "");
  return banner("failed", verdict, failure?.seen.split("\n").slice(1).join("\n") ?? "");
}

function banner(kind: string, headline: string, details: string): string {
  return element(
    "div",
    { class: `verdict ${kind}` },
    element("strong", {}, escapeXml(headline)),
    details === "" ? "" : element("pre", {}, escapeXml(details)),
  );
}

function link(path: string, folder: string): string {
  const href = relative(folder, path).split(sep).map(encodeURIComponent).join("/");
  return element("a", { href }, escapeXml(basename(path)));
}

function filesSection({ files, isAbridged }: ScenarioReport, folder: string): string[] {
  if (files === undefined) return [];
  const paths = [files.diagram, files.journal, files.history, ...files.logs];
  const links = paths.filter((path) => path !== null).map((path) => link(path, folder));
  return [
    element("p", { class: "facts" }, `Files of this run: ${links.join(", ")}`),
    ...files.cuts.map(facts),
    isAbridged ? facts("The run was interrupted, so its operations are only in the history.") : "",
  ];
}

function writesSection({ writeCounts }: ScenarioReport): string[] {
  if (writeCounts === undefined) return [];
  const rows = writeCounts.groups.map((group) => {
    const { when, from, to, count, examples } = group;
    const values = examples.map(({ value, line }) => `${value} (line ${line})`);
    const more = count > examples.length ? ", …" : "";
    return [groupCountText(group), when, periodText(from, to), values.join(", ") + more];
  });
  return [
    element("h2", {}, "Writes"),
    element("p", {}, escapeXml(`${writeCountsText(writeCounts)}.`)),
    ...doubtText(writeCounts).map((text) => facts(`The run ${text}.`)),
    rows.length === 0 ? "" : table(["Writes", "Acknowledged", "Time of day", "Values"], rows),
  ];
}

/** Lists the faults and the operations that the failure cites, so that they can be found in a server's log. */
function timesSection({ startedAt, faults, operations }: ScenarioReport): string[] {
  const cited = operations.filter(({ isWrong }) => isWrong);
  const events = [...faults, ...cited.map((each) => ({ ...each, label: each.text }))];
  if (startedAt === undefined || events.length === 0) return [];
  const rows = events
    .toSorted((a, b) => a.fromMs - b.fromMs)
    .map(({ label, fromMs, toMs }) => {
      const period = periodText(timeAfter(startedAt, fromMs), timeAfter(startedAt, toMs));
      return [label, period, `${seconds(fromMs)} to ${seconds(toMs)}`];
    });
  return [
    element("h2", {}, "Times of day"),
    facts('Search the log of any node for "fault begins" and "fault ends".'),
    table(["Fault or cited operation", "Time of day", "In the timeline"], rows),
  ];
}

function firstMessagesSection(
  { messages, faults, files }: ScenarioReport,
  folder: string,
): string[] {
  if (messages === undefined || messages.aroundFailure.length > 0) return [];
  const shown = messages.first
    .filter(({ from, to }) => ![from, to].includes(clientName("setup")))
    .slice(0, messagesPerPicture);
  if (shown.length === 0) return [];
  const more = files?.diagram ? ` The longer diagram is in ${link(files.diagram, folder)}.` : "";
  return [
    element("h2", {}, "First messages"),
    element("p", { class: "facts" }, `Hover over a message to read it.${more}`),
    wide(messagesSvg(shown, faults)),
  ];
}

function messagesSection({ messages, faults }: ScenarioReport): string[] {
  if (messages === undefined || messages.aroundFailure.length === 0) return [];
  return [
    element("h2", {}, "Messages around the failure"),
    facts(
      "The first messages after each operation that is named above, or else the last of the run. Hover over one to read it.",
    ),
    wide(messagesSvg(messages.aroundFailure, faults)),
  ];
}

function recoverySection(report: ScenarioReport): string[] {
  if (report.faults.length === 0) return [];
  const heading = element("h2", {}, "Recovery");
  const criterion = recoveryCriterion(report);
  if (criterion === undefined) return [heading, facts("Not measured: no client wrote a history.")];
  const rows = recoveryTimes(report).map((recovery) => {
    const { label, fromMs, toMs, during } = recovery;
    return [label, seconds(fromMs), seconds(toMs), recoveryText(recovery), during.join("; ")];
  });
  return [
    heading,
    facts(`The time from the end of each fault until ${criterion.text}.`),
    table(["Fault", "From", "To", "Time to recover", "Other faults meanwhile"], rows),
  ];
}

function recoveryText({ state, recoveryMs }: RecoveryTime): string {
  if (recoveryMs !== null) return seconds(recoveryMs);
  return state === "ongoing" ? "still active at the end" : "not before the run ended";
}

function activitySection({ operations, nodes, gossip }: ScenarioReport): string[] {
  if (operations.length === 0) return [];
  const rows = activityOf(operations, nodes).map(
    ({ name, ok, failed, unknown, medianMs, maxMs }) => {
      const latencies = [medianMs, maxMs].map((ms) => (ms === null ? "–" : `${ms} ms`));
      return [name, ...[ok, failed, unknown].map(String), ...latencies];
    },
  );
  return [
    element("h2", {}, "Operations"),
    gossip
      ? ""
      : facts(`Latencies are estimates: the history is sampled about every ${historyMs} ms.`),
    table(["Clients", "OK", "Failed", "Unknown", "Median latency", "Highest latency"], rows),
  ];
}

function facts(text: string): string {
  return element("p", { class: "facts" }, escapeXml(text));
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return wide(
    element("table", {}, tableRow("th", head), ...rows.map((row) => tableRow("td", row))),
  );
}

/** On a narrow screen, the content scrolls sideways instead of shrinking or widening the page. */
function wide(content: string): string {
  return element("div", { class: "wide", tabindex: 0 }, content);
}

function tableRow(tag: "th" | "td", cells: readonly string[]): string {
  return element("tr", {}, ...cells.map((cell) => element(tag, {}, escapeXml(cell))));
}

function stepLine({ fromMs, text, seen }: StepResult): string {
  return `${seconds(fromMs).padStart(8)}  ${text}${seen === "" ? "" : `: ${seen}`}`;
}

function section(name: string, text: string): string {
  return element(
    "details",
    {},
    element("summary", {}, escapeXml(name)),
    element("pre", {}, escapeXml(text)),
  );
}

const aroundOperationsMs = 150;
const aroundStepMs = 500;

/** Of the contradictory operations, or else of the first step that failed; undefined if that is most of the time. */
function failureSpan({ steps, operations, tookMs }: ScenarioReport): Span | undefined {
  const wrong = operations.filter(({ isWrong }) => isWrong);
  const failed = findFailure(steps);
  // A write is lost some time before the check that finds it.
  if (failed === undefined || failed.observed?.lost !== undefined) return undefined;
  // an operation that never ends says nothing of when it went wrong
  const times = wrong.length > 0 ? wrong.map(({ fromMs }) => fromMs) : [failed.toMs];
  const aroundMs = wrong.length > 0 ? aroundOperationsMs : aroundStepMs;
  const fromMs = Math.max(0, Math.min(...times) - aroundMs);
  const toMs = Math.min(tookMs, Math.max(...times) + aroundMs);
  return toMs - fromMs < tookMs / 2 ? { fromMs, toMs } : undefined;
}
