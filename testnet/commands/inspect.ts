import { spawn } from "node:child_process";
import { once } from "node:events";
import { type FileHandle, open } from "node:fs/promises";
import { constants } from "node:os";
import { StringDecoder } from "node:string_decoder";
import { setTimeout as sleep } from "node:timers/promises";
import type { CommandContext } from "../../src/cli/context.ts";
import { escapeText } from "../../src/cli/format.ts";
import { logText } from "../../src/cli/log-line.ts";
import { quote } from "../../src/cli/next-steps.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { wrongClocks } from "../faults/clock.ts";
import { verdictLines, waitForVerdict } from "../verdict/verdict.ts";
import {
  changeFaults,
  formatLink,
  isAmong,
  parseDirections,
  type ShapeOptions,
  toShape,
  withShape,
} from "../faults/faults.ts";
import { formatPartition, parsePartition } from "../faults/partition.ts";
import { logPath, nodeEnvironment } from "../processes/launch.ts";
import { applyLinks } from "../netns/shaping.ts";
import { checkHasDaemons, programCommand } from "../processes/program.ts";
import { printNodes, reportNodes } from "./status-report.ts";
import { commandFor, openTestnet, readRecord } from "../record/testnet.ts";
import { liveNodes, selectedNode } from "../processes/nodes.ts";
import type { NodeRecord } from "../record/schema.ts";
import { scriptOf } from "../../src/host/platform/shell.ts";

type DirOption = { readonly dir: string };

/**
 * Runs a `coterie` command with the daemon of a node, or with `--program` any command in its network. It inherits the terminal, and its
 * exit code is the result.
 */
export async function exec(
  { io }: CommandContext,
  node: string,
  words: readonly string[],
  { dir: folder, program = false }: DirOption & { readonly program?: boolean },
): Promise<number> {
  const { dir, record } = readRecord(folder);
  const chosen = selectedNode(node, record);
  if (!program) {
    const other = commandFor(folder, `exec ${node} --program -- ${words.map(quote).join(" ")}`);
    checkHasDaemons(record, "exec", `any command runs in the network of a node with: ${other}`);
  }
  const { words: line, env } = program
    ? programCommand(dir, chosen, scriptOf(words), io.env)
    : {
        words: [process.execPath, io.script, ...words],
        env: nodeEnvironment(io.env, chosen.dataDir),
      };
  const [file = "", ...rest] = line;
  const child = spawn(file, rest, { env, stdio: "inherit" });
  // the terminal sends Ctrl-C to both; the command decides what it means
  const ignore = (): void => undefined;
  const forward = (): void => void child.kill("SIGTERM");
  process.on("SIGINT", ignore);
  process.on("SIGTERM", forward);
  try {
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
    return code ?? 128 + (signal === null ? 0 : constants.signals[signal]);
  } finally {
    process.off("SIGINT", ignore);
    process.off("SIGTERM", forward);
  }
}

/** Replaces earlier faults of the same link; `--clear` alone clears all links. */
export async function link(
  { io, out }: CommandContext,
  nodes: readonly string[],
  options: DirOption & ShapeOptions & { readonly clear?: boolean },
): Promise<void> {
  const { dir, record } = openTestnet(options.dir);
  if (nodes.length === 0) {
    if (!options.clear) {
      throw new CoterieError("USAGE", "which link?", { hint: "for example: link 0 1, or --clear" });
    }
    await changeFaults(dir, () => ({ links: [] }));
  } else {
    const directions = parseDirections(nodes, record.nodes.length);
    const shape = options.clear ? undefined : toShape(options);
    await changeFaults(dir, ({ links }) => ({ links: withShape(links, directions, shape) }));
    const replaced = record.links.filter(
      (before) => shape !== undefined && isAmong(directions, before),
    );
    for (const before of replaced) out.noteUnlessJson(`replaced ${formatLink(before)}`);
  }
  const changed = readRecord(dir).record;
  await applyLinks(changed, { dir, launcher: io.script, env: io.env });
  const { links } = changed;
  if (out.json) return out.printJson({ links });
  return out.printWrapped(
    links.length === 0 ? "no link has faults" : links.map(formatLink).join("\n"),
  );
}

const pollMs = 200;
const chunkBytes = 64 * 1024;

/** With `--json` the lines as they are written. Following continues over restarts and ends when the reader goes. */
export async function logs(
  { out }: CommandContext,
  node: string,
  { dir, follow = false }: DirOption & { readonly follow?: boolean },
): Promise<void> {
  await using file = await openLog(selectedNode(node, readRecord(dir).record));
  for await (const lines of newLines(file, () => follow)) {
    const shown = out.json ? lines : lines.map((line) => logText(line, out));
    await out.write(`${shown.join("\n")}\n`);
    if (out.readerGone) break;
  }
}

async function openLog(node: NodeRecord): Promise<FileHandle> {
  try {
    return await open(logPath(node.dataDir), "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    throw new CoterieError("NOT_FOUND", `${node.name} has no log yet`);
  }
}

/** Whole lines, as many as there are at a time. */
export async function* newLines(
  file: FileHandle,
  follows: () => boolean,
): AsyncGenerator<string[]> {
  const buffer = Buffer.alloc(chunkBytes);
  const decoder = new StringDecoder("utf8");
  let begun = "";
  for (let at = 0; ;) {
    if ((await file.stat()).size < at) at = 0; // it was truncated at its limit
    const { bytesRead } = await file.read(buffer, 0, chunkBytes, at);
    at += bytesRead;
    const lines = (begun + decoder.write(buffer.subarray(0, bytesRead))).split("\n");
    begun = lines.pop() ?? "";
    if (lines.length > 0) yield lines;
    if (bytesRead > 0) continue;
    if (!follows()) break;
    await sleep(pollMs);
  }
  if (begun !== "") yield [begun];
}

export async function partition(
  { out }: CommandContext,
  sets: readonly string[],
  options: DirOption & { readonly silent?: boolean },
): Promise<void> {
  const { silent = false } = options;
  const { dir, record } = openTestnet(options.dir);
  const cut = { ...parsePartition(sets, record.nodes.length), ...(silent && { silent }) };
  await changeFaults(dir, () => ({ ...cut, silent }));
  await (out.json ? out.printJson(cut) : out.printWrapped(`cut: ${formatPartition(cut)}`));
}

export async function status({ out }: CommandContext, options: DirOption): Promise<void> {
  const { dir, record } = readRecord(options.dir);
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
  if (cut !== "") out.note(`cut: ${cut}`);
  for (const each of links) out.note(`link ${formatLink(each)}`);
  for (const each of wrongClocks(record)) out.note(each);
  for (const { name, error } of nodes) if (error !== null) out.note(`${name}: ${error}`);
}
