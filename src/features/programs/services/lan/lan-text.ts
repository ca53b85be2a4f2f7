import type { LanPortView } from "../../../../api/schema.ts";

/** One line for `service ls` and `status`. */
export function lanPortText({ listen, service, subnet, domain, closed }: LanPortView): string {
  const what = `${service ?? `the gateway (NAME.${domain})`} at ${listen}`;
  return closed === undefined
    ? `${what} is open to every device in ${subnet}`
    : `${what} is closed: ${closed}`;
}
