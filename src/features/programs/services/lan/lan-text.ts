import type { LanPortView } from "../../../../api/schema.ts";

/** One line for `service ls` and `status`. */
export function lanPortText(port: LanPortView): string {
  const { listen, service, subnet, domain, closed, isTemporary } = port;
  const until = isTemporary
    ? " until a disconnection, sleep or restart, since it has no router"
    : "";
  const what = `${service ?? `the gateway (NAME.${domain})`} at ${listen}`;
  return closed === undefined
    ? `${what} is open to every device in ${subnet}${until}`
    : `${what} is closed: ${closed}`;
}
