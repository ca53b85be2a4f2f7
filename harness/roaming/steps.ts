/** What happens to laptops, routers and servers, and how each step changes the model. */
import type { Member, Pair, Place, World } from "./world.ts";

type MemberEvent =
  | "new-address"
  | "carrier-loss"
  | "sleep"
  | "sleep-unannounced"
  | "restart"
  | "kill"
  | "start";

export type Step =
  | { readonly kind: MemberEvent; readonly member: number }
  | { readonly kind: "move" | "wake"; readonly member: number; readonly place: number }
  | { readonly kind: "router-reboot" | "router-address"; readonly place: number }
  | { readonly kind: "block" | "unblock"; readonly pair: Pair }
  | { readonly kind: "tunnel-restart" };

export function afterStep(world: World, step: Step): World {
  switch (step.kind) {
    case "new-address":
      return withNewAddress(world, step.member, world.members[step.member]!.at.place);
    case "move":
    case "wake":
      return withMember(moved(world, step.member, step.place), step.member, { state: "running" });
    case "sleep":
    case "sleep-unannounced":
      return withMember(world, step.member, { state: "asleep" });
    case "kill":
      return withMember(world, step.member, { state: "stopped" });
    case "start":
      return withMember(world, step.member, { state: "running" });
    case "router-reboot":
      return withOneMore(world, step.place, "reboots");
    case "router-address":
      return withOneMore(world, step.place, "renewals");
    case "block":
      return { ...world, blocks: [...world.blocks, step.pair] };
    case "unblock": {
      const blocks = world.blocks.filter(({ a, b }) => a !== step.pair.a || b !== step.pair.b);
      return { ...world, blocks };
    }
    case "carrier-loss":
    case "restart":
    case "tunnel-restart":
      return world;
    default:
      return step satisfies never;
  }
}

function moved(world: World, member: number, place: number): World {
  const { at, home } = world.members[member]!;
  if (place === at.place) return world;
  if (place === home.place) return withMember(world, member, { at: home });
  return withNewAddress(world, member, place);
}

function withNewAddress(world: World, member: number, place: number): World {
  const host = world.nextHost;
  return { ...withMember(world, member, { at: { place, host } }), nextHost: host + 1 };
}

function withMember(world: World, index: number, change: Partial<Member>): World {
  return { ...world, members: world.members.with(index, { ...world.members[index]!, ...change }) };
}

function withOneMore(world: World, index: number, count: "reboots" | "renewals"): World {
  const place: Place = world.places[index]!;
  return { ...world, places: world.places.with(index, { ...place, [count]: place[count] + 1 }) };
}

export function stepText({ places }: World, step: Step): string {
  return [
    step.kind,
    ...("member" in step ? [step.member] : []),
    ...("place" in step ? [places[step.place]!.name] : []),
    ...("pair" in step ? [`${step.pair.a}-${step.pair.b}`] : []),
  ].join(" ");
}
