/** Worlds that tests and benchmarks share. Member 0 is the server, and the NATs allow no hole punching. */
import {
  createWorld,
  type PlaceLayout,
  type ProxyKind,
  type Role,
  type Website,
  type World,
} from "./world.ts";

export const places = { cloud: 0, home: 1, cafe: 2, flat: 3, dualStack: 4, office: 5 } as const;

const layouts: readonly PlaceLayout[] = [
  { name: "cloud", nat: "none", ipv6: "open" },
  { name: "home", nat: "hard" },
  { name: "cafe", nat: "hard" },
  { name: "flat", nat: "hard" },
  { name: "dual-stack", nat: "hard", ipv6: "open" },
];

/** A server that announces an address is in the flat, and any other in the cloud. */
export function serverAndLaptops(role: Role, ...laptops: readonly (keyof typeof places)[]): World {
  const place = role === "forwarded" || role === "tunnelled" ? places.flat : places.cloud;
  return createWorld(layouts, [
    { role, place },
    ...laptops.map((name) => ({ role: "laptop", place: places[name] }) as const),
  ]);
}

/** Gives the server a website, and adds the office to the places. */
export function withOffice(world: World, proxy: ProxyKind, website: Website): World {
  const office = createWorld([{ name: "office", nat: "hard", proxy }], []);
  return { ...world, places: [...world.places, ...office.places], website };
}
