/**
 * A trace as `ExportTraceServiceRequest` in the JSON encoding of OTLP 1.x, which Jaeger, Tempo and the OpenTelemetry collector
 * import (https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding): ids are hexadecimal, 64-bit integers are strings,
 * and enums are numbers.
 *
 * Each member is a service, so that viewers show its name beside its span. A span lasts from the arrival until the write could be
 * read there. Its parent is the span of the member that sent the write.
 */
import { encodeUtf8 } from "../../../core/codec.ts";
import { sha256 } from "../../../core/identity.ts";
import type { Trace, TracedMember } from "./schema.ts";

type Attribute = {
  readonly key: string;
  readonly value: { readonly stringValue: string } | { readonly doubleValue: number };
};

const spanKinds = { producer: 4, consumer: 5 } as const;

export function toOtlp(trace: Trace) {
  const received = trace.members.filter(({ outcome }) => outcome === "received");
  const spanIds = new Map(received.map(({ peerId }) => [peerId, spanIdOf(trace, peerId)]));
  return {
    resourceSpans: received.map((member) => ({
      resource: {
        attributes: [
          text("service.namespace", "coterie"),
          text("service.name", member.name || member.peerId),
          text("service.instance.id", member.peerId),
        ],
      },
      scopeSpans: [{ scope: { name: "coterie" }, spans: [spanOf(trace, member, spanIds)] }],
    })),
  };
}

function spanOf(trace: Trace, member: TracedMember, spanIds: ReadonlyMap<string, string>) {
  const { peerId, via, from, receivedAt, appliedAt, durableAt, clockErrorMs } = member;
  const parentSpanId = from === null ? undefined : spanIds.get(from);
  return {
    // equal for each export of the same write
    traceId: trace.batch.slice(0, 32),
    spanId: spanIds.get(peerId)!,
    ...(parentSpanId === undefined ? {} : { parentSpanId }),
    name: via === "local" ? "write" : `receive by ${via}`,
    kind: via === "local" ? spanKinds.producer : spanKinds.consumer,
    startTimeUnixNano: nanoseconds(receivedAt ?? 0),
    endTimeUnixNano: nanoseconds(appliedAt ?? 0),
    attributes: [
      text("coterie.namespace", trace.namespace),
      text("coterie.key", trace.key),
      text("coterie.type", trace.type),
      number("coterie.clock_error_ms", clockErrorMs ?? 0),
      ...(durableAt === null
        ? []
        : [number("coterie.durable_after_ms", durableAt - (receivedAt ?? 0))]),
    ],
  };
}

function spanIdOf({ batch }: Trace, peerId: string): string {
  return sha256(encodeUtf8(batch + peerId))
    .subarray(0, 8)
    .toHex();
}

/** Unix milliseconds with a fraction as whole nanoseconds, which are too large for a double. */
function nanoseconds(ms: number): string {
  return String(BigInt(Math.round(ms * 1_000)) * 1_000n);
}

function text(key: string, stringValue: string): Attribute {
  return { key, value: { stringValue } };
}

function number(key: string, doubleValue: number): Attribute {
  return { key, value: { doubleValue } };
}
