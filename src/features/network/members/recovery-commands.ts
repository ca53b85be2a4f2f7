import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { changedMeanwhile, readSecret } from "../../../cli/input.ts";
import { CoterieError } from "../../../core/errors.ts";
import { askRootKey } from "./root-key-prompt.ts";
import { eraseLeftoversCommand } from "../untrusted/erase-command.ts";

export function networkCommands(command: Command): void {
  command
    .command("root-key")
    .summary("show the root key, and delete it from this machine")
    .description(
      "The root key is the only key that makes owners. It is created with the network and belongs on paper, because it can take over the network. On a terminal, it is deleted from the disk after you confirm that it is written down.",
    )
    .option("--keep", "only show it")
    .examples("coterie network root-key")
    .run(showRootKey);
  command
    .command("recover")
    .summary("make this node an owner, with the root key")
    .description(
      "For a network whose owner is lost, or that needs a second one. The node must be a trusted member, and no keeper. Asks for the root key, or reads it from stdin.",
    )
    .examples("coterie network recover")
    .run(recover);
  eraseLeftoversCommand(command.command("erase-leftovers"));
}

async function showRootKey(
  call: CommandContext,
  { keep = false }: { readonly keep?: boolean },
): Promise<void> {
  const { client, io, out } = call;
  const { rootKey } = await client.request("GET /v1/network/root-key");
  if (rootKey === null) {
    throw new CoterieError("NOT_FOUND", "the root key is not on this machine", {
      hint: "it was shown once, on the machine that created the network",
    });
  }
  await (out.json ? out.printJson({ rootKey }) : out.printLine(rootKey));
  // The key is of use even if an older daemon or a full disk cannot note this. `sync` then asks for it again.
  await client.request("POST /v1/network/root-key/shown").catch(() => undefined);
  if (keep || out.json) return;
  if (!out.tty || io.stdin.isTTY !== true) {
    const again = call.commandLine("network root-key");
    return out.note(
      `The root key stays on this machine. To delete it, run on a terminal: ${again}`,
    );
  }
  const answer = await readSecret(
    io,
    "Written down? Then type yes to delete it from this machine: ",
  );
  if (answer.trim().toLowerCase() !== "yes") {
    out.note("The root key stays on this machine.");
    return;
  }
  // The node may have moved to a new network while the question was open.
  if (((await client.request("GET /v1/network/root-key")).rootKey ?? rootKey) !== rootKey)
    throw changedMeanwhile("the root key");
  await client.request("DELETE /v1/network/root-key");
  out.note("Deleted. Keep the paper in a safe place.");
  out.note("To make a second machine an owner, run there: coterie network recover");
}

async function recover(call: CommandContext): Promise<void> {
  const { client, out } = call;
  const rootKey = await askRootKey(call);
  const answer = await client.request("POST /v1/network/recover", { json: { rootKey } });
  if (out.json) return out.printJson(answer);
  return out.printLine("this node is an owner of the network now");
}
