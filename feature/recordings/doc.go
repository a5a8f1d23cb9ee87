// Package recordings keeps recorded sessions, and shows them to admins.
//
//	device                     controllers               an admin's machine
//	Begin --> outbox lane ---> store <--- find, fetch --- verify, decrypt --> list, search,
//	   `----> audit notes ---> audit log --^                                  replay, export
//
// The device encrypts a recording to the machines of those who are admins at that moment. Package
// session/recording defines the format. An admin's machine passes the keys on to later admins.
//
// A device needs no controller in order to record. An admin's machine asks all controllers for
// recordings, and names the controllers that do not answer. It checks headers, audit notes and
// chunks against the device's signatures. A list trusts the controllers for the number of chunks
// and their hash, but opening a recording checks both.
//
// The package does not decide which sessions are recorded, which is up to the policy. Nor does it
// decide which parts of a session are kept, which is up to each session kind.
package recordings
