// Package redfish is the kind of source that polls a server's management controller by
// Redfish (DMTF DSP0266), and switches its power.
//
//	system ──┬── chassis: Thermal and Power, or else their subsystems and Sensors
//	         ├── Storage: drives, volumes, and controllers with their caches
//	         ├── Memory and Processors, where the system does not sum up their health
//	         └── LogServices, of the system or its manager: the event log
//
// The server is online if its system resource can be read. The other resources are read
// concurrently, so one that is slow or broken does not hold up the rest. A property that is null or
// has the wrong type counts as missing.
//
// A state or health value counts as healthy only if it is listed as healthy. A value that the
// schema does not define is reported as a problem that names the value.
//
// Requests use Basic authentication, which leaves no session on the controller. If the controller
// refuses Basic authentication, each poll opens a session and closes it, even after the poll's time
// has run out. A session that could not be closed is reused by the next poll, so there is never a
// second one.
//
// Links and redirects are followed only within the target's origin.
package redfish
