// Package action has warren's built-in job actions for services, processes, power, virus scans and
// posture. Each is a job.Action, so the runner checks signature and policy first, and then runs it
// as the job's user in a separate process.
//
//	service.start|stop|restart|enable|disable   NAME...
//	process.kill                                PID[:NAME]... or NAME...   signal
//	power.reboot, power.shutdown                                           delay, message
//	power.wake                                  MAC@ADDRESS...
//	virus.scan                                  PATH...
//	posture.fix                                 CHECK...
//	machine.secure                              FOLDER...                  lock
//
// Arguments are treated as data. Each is validated as the kind of thing that it names, and is
// passed to other programs as a single word that cannot be mistaken for an option. No shell sees
// it. An action inspects the machine afterwards, and fails unless it finds the requested state.
//
// Except for power.wake, the actions work on Linux and Windows only.
package action
