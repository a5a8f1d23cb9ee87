// Package recordings keeps recorded sessions, and shows them to admins.
//
//	device                     controllers               an admin's machine
//	Begin --> outbox lane ---> store <--- find, fetch --- verify, decrypt --> list, search,
//	   `----> audit notes ---> audit log --^                                  replay, export
//
// The device encrypts a recording to the machines of the admins of that moment (package
// session/recording has the format). An admin's machine passes the keys on to later admins.
//
// Promises: recording needs no controller. A reader asks all controllers, and names those that do
// not answer. It checks headers, notes and chunks against what the device has signed. A list takes
// the number of chunks and their hash from the controllers, and opening a recording checks both.
//
// It does not decide what is recorded, which the policy does, nor what of a session is kept, which
// each session kind does.
package recordings
