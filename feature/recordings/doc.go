// Package recordings keeps recorded sessions, and shows them to admins.
//
//	device                     controllers               an admin's machine
//	Begin --> outbox lane ---> store <--- find, fetch --- verify, decrypt --> list, search,
//	   `----> audit notes ---> audit log --^                                  replay, export
//
// The device encrypts a recording to the machines of the admins of that moment (package
// session/recording has the format). An admin's machine passes the keys on to later admins.
//
// Promises: recording needs no controller. A reader believes nothing that a controller says of a
// recording but what the device has signed, asks all controllers, and names those that do not
// answer. Only a recording whose last note in the audit log fits its chunks is called complete.
//
// It does not decide what is recorded, which the policy does, nor what of a session is kept, which
// each session kind does.
package recordings
