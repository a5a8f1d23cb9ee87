// Package mqtt is the kind of source that listens to a broker, and makes a device of each sensor.
//
//	broker <-> client <-> Listen -> dialect -> sensor.Table <- Read, Recall
//	              ^                    ^
//	              '------ Carry -------'
//
// One lock guards the dialects and the table. It is held for one message or one call of the
// scheduler, and never while something is sent.
//
// Reading changes no device. Without a job, the package publishes only the questions by which
// Shelly devices are found and watched. A job's command is recorded before it is sent, is retained
// only where the device asks for that, and is repeated only on evidence that it has not arrived.
package mqtt
