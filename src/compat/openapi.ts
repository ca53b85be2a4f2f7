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

/** Aliases for those of the `current` schemas that had another name. */
export function oldSchemas(current: object): Record<string, object> {
  const present = Object.entries(components).filter(([, path]) =>
    Object.hasOwn(current, path.split("/")[0]!),
  );
  return Object.fromEntries(
    present.map(([name, path]) => [
      name,
      { $ref: `#/components/schemas/${path}`, deprecated: true },
    ]),
  );
}
