/** Numbers, times and names as people read them. */
type Named = { readonly peerId: string; readonly name: string };

export function shortId(peerId: string): string {
  return `...${peerId.slice(-8)}`;
}

/** The name that a member gave itself, or the end of its id. */
export function memberName({ name, peerId }: Named): string {
  return name === "" ? shortId(peerId) : name;
}

export function nameOf(peerId: string, members: ReadonlyMap<string, Named>): string {
  const member = members.get(peerId);
  return member === undefined ? shortId(peerId) : memberName(member);
}

const steps = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
] as const;
const relative = new Intl.RelativeTimeFormat("en", { numeric: "always", style: "narrow" });

export function timeAgo(at: number, now = Date.now()): string {
  const ms = now - at;
  const [unit, unitMs] = steps.find(([, size]) => ms >= size) ?? ["second", 1_000];
  return ms < 1_000 ? "just now" : relative.format(-Math.floor(ms / unitMs), unit);
}

export function clockTime(at: number): string {
  return new Date(at).toLocaleTimeString("en-GB");
}

export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}
