// Package sensor keeps the state of one broker's sensors. From that state it decides whether a
// sensor is silent, whether a setting has drifted, and whether a value is unusual.
//
//	dialects -> Claim, MarkHeard, ReportFact, ReportValue -> Table -> Read -> the scheduler
//	controllers ------------------> Recall --------------------^
//
// A message is live if the broker has just received it. It is retained if the broker had stored it,
// and can then be of any age. A fact is recalled if it comes from a controller's record of the
// sensor.
//
// The package knows nothing of topics and payloads. Each sensor takes a bounded amount of memory
// whatever it sends, and its inventory and events change at a bounded rate.
//
// A Table and its sensors are not safe for concurrent use, and do no I/O.
package sensor
