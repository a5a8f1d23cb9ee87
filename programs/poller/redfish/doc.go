// Package redfish is the kind of source that polls a server's management controller by
// Redfish (DMTF DSP0266), and switches its power.
//
//	system ──┬── chassis: Thermal and Power, or else their subsystems and Sensors
//	         ├── Storage: drives, volumes, and controllers with their caches
//	         ├── Memory and Processors, where the system does not sum up their health
//	         └── LogServices, of the system or its manager: the event log
//
// The server is online if its system can be read. The other parts are read at the same time, so a
// part that is slow or broken does not hold up the rest. A property that is null or has the wrong
// type counts as missing.
//
// Only the states and the health that are listed as healthy are healthy. A value that the schema
// does not define becomes a problem that names it.
//
// Requests use Basic authentication, which leaves nothing behind. If that is refused, a poll opens
// a session and ends it, even after its time has run out. A session that could not be ended is used
// again, so there is never a second one.
//
// Links and redirects are followed only within the target's origin.
package redfish
