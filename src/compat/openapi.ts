/** Names of schemas in the OpenAPI document of 4c7cefb, which generated clients use as the names of types. */
const itemOf = (schema: string, property: string): string =>
  `${schema}/properties/${property}/items`;

const components: Readonly<Record<string, string>> = {
  ConfigItem: itemOf("ConfigView", "items"),
  DoctorCheck: itemOf("Doctor", "checks"),
  ErrorResponse: "Error",
  ExplainedEntry: itemOf(itemOf("Explanation", "types"), "entries"),
  ExplainedType: itemOf("Explanation", "types"),
  Faults: "InjectedFaults",
  FaultyLink: itemOf("InjectedFaults", "links"),
  LogLevelName: "LogLevelRequest/properties/level",
  QuarantinedEntry: itemOf("Explanation", "quarantined"),
  ServiceLine: itemOf("ServiceList", "services"),
  ServiceProvider: itemOf("ServiceStatus", "providers"),
  ServicesSummary: "Status/properties/services",
  SetMember: "SetElement",
  SetMembers: "SetElementList",
  WrittenValue: itemOf("MultiItem", "values"),
};

/**
 * Aliases for those of the `current` schemas that had another name. A part of a schema is copied,
 * because openapi-typescript turns a reference to it into a type that does not compile.
 */
export function oldSchemas(current: object): Record<string, object> {
  const aliases: Record<string, object> = {};
  for (const [name, path] of Object.entries(components)) {
    const schema = schemaAt(current, path);
    if (schema === undefined) continue;
    const alias = path.includes("/") ? schema : { $ref: `#/components/schemas/${path}` };
    aliases[name] = { ...alias, deprecated: true };
  }
  return aliases;
}

function schemaAt(schemas: object, path: string): object | undefined {
  let place: object | undefined = schemas;
  for (const key of path.split("/")) place = (place as Record<string, object> | undefined)?.[key];
  return place;
}
