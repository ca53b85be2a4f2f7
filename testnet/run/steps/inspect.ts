import type { CommandContext } from "../../../src/cli/context.ts";
import { escapeText } from "../../../src/cli/format.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { wrongClocks } from "../../lab/processes/clock.ts";
import { verdictLines, waitForVerdict } from "../../judge/verdict/verdict.ts";
import {
  changeFaults,
  formatLink,
  isAmong,
  parseDirections,
  type ShapeOptions,
  toShape,
  withAppliedFaults,
  withShape,
} from "../../lab/faults/faults.ts";
import { formatPartition, parsePartition } from "../../lab/record/partition.ts";
import { printNodes, reportNodes } from "./status-report.ts";
import { openTestnet, readRecord } from "../../lab/record/testnet.ts";
import { liveNodes } from "../../lab/processes/nodes.ts";

type DirOption = { readonly dir: string };

/** Replaces earlier faults of the same link; `--clear` alone clears all links. */
export async function link(
  call: CommandContext,
  nodes: readonly string[],
  options: DirOption & ShapeOptions & { readonly clear?: boolean },
): Promise<void> {
  const { out } = call;
  const { dir, record } = openTestnet(options.dir);
  if (nodes.length === 0) {
    if (!options.clear) {
      throw new CoterieError("USAGE", "which link?", { hint: "for example: link 0 1, or --clear" });
    }
    await changeFaults(call, dir, () => ({ links: [] }));
  } else {
    const directions = parseDirections(nodes, record.nodes.length);
    const shape = options.clear ? undefined : toShape(options);
    await changeFaults(call, dir, ({ links }) => ({ links: withShape(links, directions, shape) }));
    const replaced = record.links.filter(
      (before) => shape !== undefined && isAmong(directions, before),
    );
    for (const before of replaced) out.noteUnlessJson(`replaced ${formatLink(before)}`);
  }
  const { links } = readRecord(dir).record;
  if (out.json) return out.printJson({ links });
  return out.printWrapped(
    links.length === 0 ? "no link has faults" : links.map(formatLink).join("\n"),
  );
}

export async function partition(
  call: CommandContext,
  sets: readonly string[],
  options: DirOption & { readonly silent?: boolean },
): Promise<void> {
  const { out } = call;
  const { silent = false } = options;
  const { dir, record } = openTestnet(options.dir);
  const cut = { ...parsePartition(sets, record.nodes.length), ...(silent && { silent }) };
  await changeFaults(call, dir, () => ({ ...cut, silent }));
  await (out.json ? out.printJson(cut) : out.printWrapped(`partition: ${formatPartition(cut)}`));
}

export async function status({ out }: CommandContext, options: DirOption): Promise<void> {
  const { dir, record: stored } = readRecord(options.dir);
  const record = withAppliedFaults(stored);
  const { phase, oneWay, links, netns } = record;
  const net = netns === undefined ? "loopback" : "netns";
  const live = liveNodes(record.nodes);
  const [nodes, verdict] = await Promise.all([
    reportNodes(record),
    waitForVerdict(live, { timeoutMs: 0 }),
  ]);
  if (out.json) {
    const { agree, compared, differences, unchecked } = verdict;
    const data = live.length === 0 ? null : { agree, compared, differences, unchecked };
    return out.printJson({
      dir,
      phase,
      net,
      partition: record.partition,
      oneWay,
      ...(record.silent && { silent: true }),
      links,
      nodes,
      data,
    });
  }
  await printNodes(out, nodes);
  if (live.length > 0) for (const line of verdictLines(verdict)) out.note(escapeText(line));
  out.note(netns === undefined ? "net: loopback" : `net: netns, cut by ${netns.cutBy}`);
  if (phase === "starting") out.note("it is still starting, or its start was interrupted");
  if (phase === "failed") out.note("its start failed");
  const cut = formatPartition(record);
  if (cut !== "") out.note(`partition: ${cut}`);
  for (const each of links) out.note(`link ${formatLink(each)}`);
  for (const each of wrongClocks(record)) out.note(each);
  for (const { name, error } of nodes) if (error !== null) out.note(`${name}: ${error}`);
}
