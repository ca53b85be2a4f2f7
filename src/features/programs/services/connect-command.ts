import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { CoterieError } from "../../../core/errors.ts";
import { closeStdout } from "../../../host/platform/close-stdout.ts";

export function connectCommand(command: Command): void {
  command
    .summary("connect stdin and stdout to a service, as for ssh's ProxyCommand")
    .description(
      "Each direction ends on its own. A final .coterie in the member's name is ignored, so that ssh can pass its host name.",
    )
    .argument("<name[@member]>", "the service, and which member's")
    .examples("coterie service connect ssh@nas", "echo PING | coterie service connect redis@nas")
    .run(connect);
}

async function connect({ client, io, out }: CommandContext, service: string): Promise<void> {
  if (out.json)
    throw new CoterieError("USAGE", "the bytes of a connection cannot be printed as JSON");
  const input = {
    name: service.replace(/\.coterie$/i, ""),
    type: "application/octet-stream",
    body: io.stdin,
  };
  for await (const { dataBase64 } of client.stream("POST /v1/services/{name}/connections", input)) {
    if (dataBase64 !== undefined) await out.write(Uint8Array.fromBase64(dataBase64));
    else if (io.stdin.isTTY || !(await closeStdout(io.stdout))) return;
  }
}
