// Package sensor keeps what is known about the sensors of one broker, and draws the conclusions:
// whether a sensor is silent, whether a setting has drifted, whether a value is unusual.
//
//	dialects -> Claim, Hear, ReportFact, Report -> Table -> Read -> the scheduler
//	controllers --------------> Recall -------------^
//
// A message is live if the broker has just received it, and retained if the broker had stored it,
// so that it can be of any age. A fact is recalled if it comes from a controller.
//
// The package knows nothing of topics and payloads. Each sensor takes a bounded amount of memory
// whatever it sends, and what goes into inventories and events changes at a bounded rate.
//
// A Table and its sensors are not safe for concurrent use, and do no I/O.
package sensor
