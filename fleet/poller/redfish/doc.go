// Package redfish is the kind of source that polls a server's management controller by
// Redfish (DMTF DSP0266), and switches its power.
//
//	system ──┬── chassis: Thermal and Power, or else their subsystems and Sensors
//	         ├── Storage: drives, volumes, and controllers with their caches
//	         ├── Memory and Processors, where the system does not sum up their health
//	         └── LogServices, of the system or its manager: the event log
//
// The server is online if its system can be read. The other parts are read at the same
// time, so one that is slow or broken loses only itself. A property that is null or of
// another type counts as missing.
//
// Only the states and the health that are listed as healthy are healthy. A word that the schema
// does not define is a problem, which names it.
//
// Requests use Basic authentication, which leaves nothing behind. Where that is refused, a
// poll opens a session and ends it, also after its time has run out. A session that could
// not be ended is used again, so there is never a second one.
//
// Links and redirects are followed only within the target's origin.
package redfish
