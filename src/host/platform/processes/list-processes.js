// JScript 5 for Windows Script Host; see windows-process-table.ts.
function property(of, name) {
  try {
    return of.Properties_.Item(name).Value;
  } catch (error) {
    return error.name; // Wine has no CreationDate
  }
}

var wmi = new ActiveXObject("WbemScripting.SWbemLocator").ConnectServer(".", "root\\cimv2");
var all = wmi.ExecQuery("SELECT * FROM Win32_Process");
for (var index = 0, count = all.Count; index < count; index++) {
  var one = all.ItemIndex(index);
  var ids = property(one, "ProcessId") + " " + property(one, "ParentProcessId");
  WScript.Echo(ids + " " + property(one, "CreationDate"));
}
