/** Turns a seed into a topology and steps. A plan never depends on how daemons react, so a seed can be replayed. */
import { seededRandom } from "../../testnet/lab/faults/random-faults.ts";
import { type Expectation, expectationOf } from "./oracle.ts";
import { afterStep, type Step } from "./steps.ts";
import {
  allPairs,
  announcedIp,
  createWorld,
  type MemberLayout,
  type PlaceLayout,
  type World,
} from "./world.ts";

export type Plan = { readonly world: World; readonly steps: readonly Step[] };

/** More steps could use up the host numbers of a LAN. */
export const stepsMax = 200;

const groupSizes = [2, 3, 5] as const;

export type Choose = <T>(choices: readonly T[]) => T;

type StepOptions = {
  readonly count: number;
  readonly choose: Choose;
  readonly weights: Readonly<Record<Step["kind"], number>>;
};

/** A step that ends a fault weighs most, so that few faults hold at a time. */
export const usualWeights: StepOptions["weights"] = {
  "new-address": 3,
  move: 5,
  "carrier-loss": 2,
  sleep: 1,
  "sleep-unannounced": 1,
  wake: 16,
  restart: 3,
  kill: 1,
  start: 16,
  "router-reboot": 2,
  "router-address": 2,
  "tunnel-restart": 3,
  block: 3,
  unblock: 16,
};

/** Consecutive seeds take turns in the group size. */
export function planOf(seed: number, stepCount: number, { allowsOffice = true } = {}): Plan {
  const random = seededRandom(seed);
  const choose: Choose = (choices) => choices[Math.floor(random() * choices.length)]!;
  const plain = randomWorld(groupSizes[seed % groupSizes.length]!, choose);
  const world = allowsOffice && seed % 2 === 0 ? withOffice(plain, choose) : plain;
  const options = { count: stepCount, choose, weights: usualWeights };
  return { world, steps: randomSteps(world, expectationOf(world), options) };
}

/** Of two consecutive steps, at least one leaves a pair that must work. */
export function randomSteps(
  world: World,
  expected: Expectation,
  { count, choose, weights }: StepOptions,
): Step[] {
  const steps: Step[] = [];
  while (steps.length < count) {
    const mayIsolate = expected.working.length > 0 && steps.length < count - 1;
    const candidates = possibleSteps(world).filter((step) => {
      const next = afterStep(world, step);
      const then = expectationOf(next, expected);
      const reconnects = (later: Step): boolean =>
        expectationOf(afterStep(next, later), then).working.length > 0;
      return then.working.length > 0 || (mayIsolate && possibleSteps(next).some(reconnects));
    });
    const byKind = [...Map.groupBy(candidates, ({ kind }) => kind)];
    const step = choose(
      choose(byKind.flatMap(([kind, some]) => Array<Step[]>(weights[kind]).fill(some))),
    );
    steps.push(step);
    world = afterStep(world, step);
    expected = expectationOf(world, expected);
  }
  return steps;
}

export function randomWorld(size: number, choose: Choose): World {
  const behindNat = (name: string): PlaceLayout => ({
    name,
    nat: choose(["easy", "hard"]),
    ipv6: choose(["none", "none", "filtered", "open"]),
  });
  const places: PlaceLayout[] = [
    { name: "cloud", nat: "none", ipv6: "open" },
    { name: "campus", nat: "none", ipv6: choose(["none", "open"]) },
    ...["home", "flat", "cafe"].map(behindNat),
  ];
  const member = (role: MemberLayout["role"], name: string): MemberLayout => ({
    role,
    place: places.findIndex((place) => place.name === name),
  });
  const founder = choose([
    member("server", "cloud"),
    member("ipv4-server", "cloud"),
    member("forwarded", choose(["home", "flat"])),
    member("tunnelled", choose(["home", "flat"])),
    member("laptop", "home"),
  ]);
  // Only its own LAN can join a laptop.
  const homes =
    founder.role === "laptop"
      ? ["home"]
      : ["home", "home", "home", "flat", "cafe", "cafe", "campus"];
  const others = Array.from({ length: size - 1 }, () => member("laptop", choose(homes)));
  return createWorld(places, [founder, ...others]);
}

/** Adds an office and a website, unless the world has no stable address for the website's name. */
export function withOffice(world: World, choose: Choose): World {
  const { members, places } = world;
  if (members.every((member) => announcedIp(world, member) === undefined)) return world;
  const office: PlaceLayout = { name: "office", nat: "hard", proxy: "squid" };
  const layouts = members.map(({ role, at }): MemberLayout => ({
    role,
    place: role === "laptop" ? choose([at.place, at.place, places.length]) : at.place,
  }));
  return {
    ...createWorld([...places, office], layouts),
    website: { server: "nginx", hasPeerPort: choose([true, false]) },
  };
}

function possibleSteps(world: World): Step[] {
  const { members, places, blocks } = world;
  const hasTunnel = members.some(({ role }) => role === "tunnelled");
  return [
    ...members.flatMap((_, member) => memberSteps(world, member)),
    ...places.flatMap((_, place) => routerSteps(world, place)),
    ...(hasTunnel ? [{ kind: "tunnel-restart" } as const] : []),
    ...blocks.map((pair): Step => ({ kind: "unblock", pair })),
    ...(blocks.length > 0 ? [] : allPairs(world).map((pair): Step => ({ kind: "block", pair }))),
  ];
}

function memberSteps({ members, places }: World, member: number): Step[] {
  const { role, state, at, home } = members[member]!;
  if (state === "stopped") return [{ kind: "start", member }];
  const office = [...places.keys()].filter((place) => places[place]?.proxy !== undefined);
  // Home and the office are listed again, since laptops return there most often.
  const destinations = [...places.keys(), home.place, home.place, ...office, ...office];
  if (state === "asleep") return destinations.map((place) => ({ kind: "wake", member, place }));
  const kinds = ["new-address", "carrier-loss", "restart", "kill"] as const;
  const ofAnyMachine = kinds.map((kind): Step => ({ kind, member }));
  if (role !== "laptop") return ofAnyMachine;
  return [
    ...ofAnyMachine,
    { kind: "sleep", member },
    { kind: "sleep-unannounced", member },
    ...destinations
      .filter((place) => place !== at.place)
      .map((place): Step => ({ kind: "move", member, place })),
  ];
}

function routerSteps({ members, places }: World, place: number): Step[] {
  const present = members.filter(({ at }) => at.place === place);
  if (present.length === 0 || places[place]!.nat === "none") return [];
  const reboot: Step = { kind: "router-reboot", place };
  // An announced address must stay valid.
  if (present.some(({ role }) => role === "forwarded")) return [reboot];
  return [reboot, { kind: "router-address", place }];
}
