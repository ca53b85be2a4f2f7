import type { Command } from "../../../../cli/command.ts";
import type { CommandContext } from "../../../../cli/context.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { lanPortText } from "./lan-text.ts";

export function gatewayCommand(command: Command): void {
  command
    .summary("open the HTTP gateway to the devices of a LAN")
    .description(
      "Every device of the LAN can then use all HTTP services that allow this member, and all served shares. The port closes while this machine is on another network. The gateway for this machine itself is the setting services.gateway.",
    )
    .option("--listen <address:port>", "a LAN address of this machine, such as 192.168.1.5:8780")
    .option("--allow-lan", "let every device of that LAN in, with this member's access")
    .option(
      "--domain <domain>",
      "services are at NAME.DOMAIN, which your DNS must resolve (coterie.home.arpa)",
    )
    .option("--remove", "close the gateway to the LAN")
    .examples(
      "coterie service gateway --listen 192.168.1.5:8780 --allow-lan",
      "coterie service gateway --remove",
    )
    .run(gateway);
}

type GatewayOptions = {
  readonly listen?: string;
  readonly allowLan?: boolean;
  readonly domain?: string;
  readonly remove?: boolean;
};

async function gateway(
  { client, out }: CommandContext,
  { listen, allowLan = false, domain, remove }: GatewayOptions,
): Promise<void> {
  if (remove) {
    const done = await client.request("DELETE /v1/gateway/lan");
    return out.json ? out.printJson(done) : out.note("the gateway is closed to the LAN");
  }
  if (listen === undefined) {
    throw new CoterieError("USAGE", "--listen is missing", {
      hint: "for example --listen 192.168.1.5:8780 --allow-lan",
    });
  }
  const json = { listen, allowLan, ...(domain !== undefined && { domain }) };
  const port = await client.request("PUT /v1/gateway/lan", { json });
  if (out.json) return out.printJson(port);
  out.note(lanPortText(port));
  out.note(`in the DNS of that LAN, point *.${port.domain} to ${port.listen.split(":")[0]}`);
}
