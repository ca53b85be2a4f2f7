import { expect, test } from "vitest";
import {
  bsdRouter,
  hardwareAddressIn,
  linuxRouter,
  windowsRouter,
} from "../../../../src/host/platform/network/link-router.ts";

const linux = `Iface\tDestination\tGateway \tFlags
tun0\t00000000\t0100080A\t0003
en0\t00000000\t0101A8C0\t0003
br0\t000011AC\t00000000\t0001
`;
const macOs = `Destination        Gateway            Flags               Netif Expire
default            link#22            UCSg                utun4
default            10.8.0.1           UGScg                tun0
default            192.168.1.1        UGScIg                en0
172.17             link#9             UC                    br0      !
`;
const windows = `Netzwerkziel    Netzwerkmaske          Gateway    Schnittstelle Metrik\r
          0.0.0.0          0.0.0.0         10.8.0.1         10.8.0.2      5\r
          0.0.0.0          0.0.0.0      192.168.1.1      192.168.1.5     35\r
       172.17.0.0      255.255.0.0   Auf Verbindung       172.17.0.1    271\r
`;

test.each([
  ["Linux", linuxRouter, linux],
  ["macOS", bsdRouter, macOs],
  ["Windows", windowsRouter, windows],
])("on %s, each link has its own router or none, even beside a VPN", (_system, read, table) => {
  expect(read(table, { name: "en0", address: "192.168.1.5" })).toBe("192.168.1.1");
  expect(read(table, { name: "br0", address: "172.17.0.1" })).toBeUndefined();
});

test.each([
  ["? (192.168.1.1) at 0:1b:2c:d:4e:5f on en0 ifscope [ethernet]\n", "00:1b:2c:0d:4e:5f"],
  ["  192.168.1.1           00-1b-2c-0d-4e-5f     dynamisch\r\n", "00:1b:2c:0d:4e:5f"],
  ["? (192.168.1.1) at (incomplete) on en0 ifscope [ethernet]\n", undefined],
  ["  192.168.1.1           00-00-00-00-00-00     invalid\r\n", undefined],
])("arp's line %j gives the hardware address %s", (line, address) => {
  expect(hardwareAddressIn(line)).toBe(address);
});
