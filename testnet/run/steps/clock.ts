import type { CommandContext } from "../../../src/cli/context.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { changeClocks, checkClocks, wrongClocks } from "../../lab/processes/clock.ts";
import { openTestnet } from "../../lab/record/testnet.ts";
import { hasProcess, selectedNodes } from "../../lab/processes/nodes.ts";

type ClockOptions = { readonly dir: string; readonly clear?: boolean };

/** Returns when the programs see it. A node that is stopped has the clock from its next start on. */
export async function clock(
  { out }: CommandContext,
  set: string | undefined,
  offsetMs: number | undefined,
  { dir: folder, clear = false }: ClockOptions,
): Promise<void> {
  const { dir, record } = openTestnet(folder);
  if (clear ? offsetMs !== undefined : set === undefined || offsetMs === undefined) {
    throw new CoterieError("USAGE", "specify the nodes and a clock offset", {
      hint: "for example: clock 1 +10s, or clock 1 --clear",
    });
  }
  if (record.program?.clockLibrary === undefined) {
    throw new CoterieError("REFUSED", "the clocks of this testnet cannot be changed", {
      hint: "enable this when starting the testnet: coterie testnet up --clocks --program ...",
    });
  }
  const chosen = set === undefined ? record.nodes : selectedNodes(set, record);
  const running = chosen.filter(hasProcess);
  // the others run the same program
  if (!clear) await checkClocks(running.length > 0 ? running : record.nodes);
  const indexes = chosen.map(({ index }) => index);
  const { nodes } = await changeClocks(dir, indexes, offsetMs ?? 0);
  if (out.json) {
    return out.printJson({
      clocks: nodes.map(({ index, clockOffsetMs }) => ({ index, clockOffsetMs })),
    });
  }
  const wrong = wrongClocks({ nodes });
  return out.printLine(wrong.length === 0 ? "all clocks are correct" : wrong.join("\n"));
}
