import { type CommandContext, silent } from "../../../src/cli/context.ts";
import { activeFaults } from "../../lab/faults/active-faults.ts";
import { changeClocks, wrongClocks } from "../../lab/processes/clock.ts";
import { changeFaults } from "../../lab/faults/faults.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { commandFor, openTestnet, readRecord } from "../../lab/record/testnet.ts";
import { hasProcess, nodeState } from "../../lab/processes/nodes.ts";
import { resume, start } from "./start-stop.ts";

type HealOptions = { readonly dir: string; readonly all?: boolean };

/** With `--all`, a program that ended by itself stays as it is: it may have done its work. */
export async function heal(
  call: CommandContext,
  { dir: folder, all = false }: HealOptions,
): Promise<void> {
  const { dir, record } = openTestnet(folder);
  const cut = { partition: null, oneWay: [] };
  if (all) {
    const paused = record.nodes.filter((node) => nodeState(node) === "paused");
    const stopped = record.nodes.filter((node) => !hasProcess(node) && node.program === null);
    for (const [command, nodes] of [[resume, paused] as const, [start, stopped] as const]) {
      const set = formatNodeSet(nodes.map(({ index }) => index));
      if (nodes.length > 0) await command(silent(call), set, { dir });
    }
  }
  await changeFaults(call, dir, () => ({ ...cut, silent: false, ...(all && { links: [] }) }));
  if (all && wrongClocks(record).length > 0) {
    await changeClocks(dir, [...record.nodes.keys()], 0);
  }
  const { out } = call;
  if (out.json) return out.printJson(cut);
  const { record: healed } = readRecord(dir);
  const left = activeFaults(healed, healed.nodes.map(nodeState));
  if (left.length === 0) return out.printWrapped("healed: all nodes run and reach each other");
  await out.printWrapped(
    `healed the partition; these faults remain: ${left.map(({ label }) => label).join(", ")}`,
  );
  const ended = left.flatMap(({ kind, node }) => (kind === "ended" && node !== null ? node : []));
  const end = ended.length === left.length ? `start ${formatNodeSet(ended)}` : "heal --all";
  out.noteUnlessJson(call.runnable(`end them with: ${commandFor(folder, end)}`));
}
