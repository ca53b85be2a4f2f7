import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { CoterieError } from "../../../core/errors.ts";

export function serveCommand(command: Command): void {
  command
    .summary("serve a share over HTTP on this node's gateway, and print its URL")
    .description(
      "Blocks are fetched as they are requested, and cached within files.quota. The URL follows updates of the share and survives restarts. Every user of this machine can read it, and so can a LAN that service gateway lets in. The gateway needs the setting services.gateway.",
    )
    .argument("[name]", "name of the share; without one, lists those that are served")
    .option("--remove", "stop serving it")
    .examples("coterie share serve photos", "coterie share serve photos --remove")
    .run(serve);
}

async function serve(
  { client, out }: CommandContext,
  name: string | undefined,
  { remove }: { readonly remove?: boolean },
): Promise<void> {
  if (name === undefined) {
    if (remove) throw new CoterieError("USAGE", "--remove needs the name of a share");
    const { shares } = await client.request("GET /v1/gateway/shares");
    if (out.json) return out.printJson({ shares });
    return out.printTable<(typeof shares)[number]>(
      [
        { title: "NAME", plain: (each) => each.name },
        { title: "URL", plain: ({ url, lanUrl }) => url ?? lanUrl ?? "-" },
      ],
      shares,
    );
  }
  if (remove) {
    const done = await client.request("DELETE /v1/gateway/shares/{name}", { name });
    return out.json ? out.printJson(done) : out.note("the share is no longer served on this node");
  }
  const served = await client.request("PUT /v1/gateway/shares/{name}", { name });
  if (out.json) return out.printJson(served);
  await out.printLine(served.url ?? served.lanUrl!);
  if (served.plainUrl) out.note(`if a program cannot resolve that name: ${served.plainUrl}`);
  if (served.lanUrl) out.note(`every device of the LAN can read it at ${served.lanUrl}`);
}
