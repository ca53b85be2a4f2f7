type Followers = Set<WeakRef<AbortController>>;

/** Each signal gets one listener for all its followers, since Node warns of more than ten. */
const followers = new WeakMap<AbortSignal, Followers>();
/** A controller lives as long as its own signal, and not as long as those that it follows. */
const controllers = new WeakMap<AbortSignal, AbortController>();
const collected = new FinalizationRegistry<{ all: Followers; one: WeakRef<AbortController> }>(
  ({ all, one }) => all.delete(one),
);

/** Aborts with whichever aborts first. Clients also run without `AbortSignal.any`, which came with Node 20.3. */
export function eitherSignal(own: AbortSignal, given: AbortSignal | undefined): AbortSignal {
  if (given === undefined) return own;
  if (typeof AbortSignal.any === "function") return AbortSignal.any([given, own]);
  const either = new AbortController();
  controllers.set(either.signal, either);
  const one = new WeakRef(either);
  for (const signal of [given, own]) {
    if (signal.aborted) either.abort(signal.reason);
    else collected.register(either, { all: followersOf(signal).add(one), one });
  }
  return either.signal;
}

function followersOf(signal: AbortSignal): Followers {
  const known = followers.get(signal);
  if (known !== undefined) return known;
  const all: Followers = new Set();
  followers.set(signal, all);
  signal.addEventListener("abort", () => {
    for (const one of all) one.deref()?.abort(signal.reason);
  });
  return all;
}
