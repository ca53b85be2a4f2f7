import { type Static, Type } from "typebox";
import { eventStream, jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { Ok } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { eventLimits } from "../events/limits.ts";
import { EventMessage, eventMessage, topicParam } from "../events/routes.ts";
import { listMembers } from "../members/members.ts";
import { Member, memberFilter, MembersQuery } from "../members/routes.ts";
import { questionLimits } from "./limits.ts";
import { ProgramHandlers } from "./program-handlers.ts";
import type { Outcome, Questions } from "./questions.ts";

const AskQuery = Type.Object({
  ...MembersQuery.properties,
  timeoutMs: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: questionLimits.withinMsMax,
      description: `how long members have to answer; ${questionLimits.withinMs} by default`,
    }),
  ),
});

export const MemberAnswer = Type.Object(
  {
    member: Member,
    answer: Type.Optional(EventMessage),
    error: Type.Optional(
      Type.Object(
        { code: Type.String(), message: Type.String() },
        { description: "why there is no answer" },
      ),
    ),
  },
  { title: "MemberAnswer" },
);
export type MemberAnswer = Static<typeof MemberAnswer>;

const HandlerEvent = Type.Object(
  {
    id: Type.String({ description: "an event with only an id cancels that question" }),
    question: Type.Optional(EventMessage),
  },
  { title: "HandlerEvent" },
);

const HandlerFailure = Type.Object(
  {
    message: Type.String({
      description: `the asker gets ${questionLimits.errorCharsMax} characters of it`,
    }),
  },
  { title: "HandlerFailure", additionalProperties: false },
);

const messageBody = {
  as: "bytes",
  types: ["application/octet-stream", "text/plain", "application/json"],
  bytesMax: eventLimits.dataBytesMax,
} as const;

export function questionRoutes(context: FeatureContext, questions: Questions) {
  const programs = new ProgramHandlers(questions.handlers, context.random);
  return [
    defineRoute("POST /v1/questions/{topic}", {
      summary: "Ask the trusted members that match, and get an answer or an error for each",
      query: AskQuery,
      body: messageBody,
      response: { as: "events", schema: MemberAnswer },
      handle: ({ params, query, body, signal }) => {
        const { timeoutMs: withinMs = questionLimits.withinMs, ...filter } = query;
        const topic = topicParam(params);
        const members = listMembers(context).filter(memberFilter(filter));
        const outcomes = questions.ask(members, { topic, data: body.bytes, withinMs }, signal);
        return eventStream(outcomes, (outcome) => ({
          data: JSON.stringify(memberAnswer(outcome, topic, context.clock.wallMs())),
        }));
      },
    }),
    defineRoute("GET /v1/questions/{topic}", {
      summary: "Be this node's handler of a topic's questions, until the stream is closed",
      response: { as: "events", schema: HandlerEvent },
      handle: ({ params, signal }) =>
        eventStream(programs.read(topicParam(params), signal), ({ id, question }) => ({
          data: JSON.stringify({ id, question: question && eventMessage(question) }),
        })),
    }),
    defineRoute("POST /v1/answers/{id}", {
      summary: "Answer a question",
      body: messageBody,
      response: { as: "json", schema: Ok },
      whileDraining: true,
      handle: ({ params, body }) => {
        programs.settle(params.id, body.bytes);
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("POST /v1/answers/{id}/error", {
      summary: "Tell the asker that the handler has failed",
      body: { as: "json", schema: HandlerFailure },
      response: { as: "json", schema: Ok },
      whileDraining: true,
      handle: ({ params, body }) => {
        programs.settle(params.id, handlerFailure(body.value.message));
        return jsonReply({ ok: true });
      },
    }),
  ];
}

/** The code is always the same, so that a handler's own `TIMEOUT` or `NOT_FOUND` is not taken for a silent or missing handler. */
export function handlerFailure(reason: string): CoterieError {
  return new CoterieError("INTERNAL", `its handler failed: ${reason}`);
}

/** An answer's `sentAt` is when this node passes it on. */
function memberAnswer({ member, result }: Outcome, topic: string, sentAtMs: number): MemberAnswer {
  if (result instanceof CoterieError)
    return { member, error: { code: result.code, message: result.message } };
  return { member, answer: eventMessage({ topic, author: member.peerId, sentAtMs, data: result }) };
}
