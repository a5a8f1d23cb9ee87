// Package mqtt implements the kind of source that listens to an MQTT broker, and makes a device of
// each sensor.
//
//	broker <-> client <-> Listen -> dialect -> sensor.Table <- Read, Recall
//	              ^                    ^
//	              '------ Carry -------'
//
// One lock guards the dialects and the sensor table. It is held for one message or for one call
// from the scheduler, and never while a message is being sent.
//
// Reading never changes a device. Without a job, the package publishes only questions: messages
// that ask Shelly devices for their description or status. A job's command is recorded on disk
// before it is sent. The command is retained only if the device asks for that, and is repeated only
// if there is evidence that it has not arrived.
package mqtt
