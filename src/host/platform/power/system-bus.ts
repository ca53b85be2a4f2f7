import { existsSync } from "node:fs";

/** False where no D-Bus runs, as in most containers. */
export function hasSystemBus(env: Readonly<Record<string, string | undefined>>): boolean {
  return env["DBUS_SYSTEM_BUS_ADDRESS"] !== undefined || existsSync("/run/dbus/system_bus_socket");
}
