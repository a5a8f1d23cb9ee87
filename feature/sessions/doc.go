// Package sessions is the feature for people's live work: terminals, desktops, files and
// forwards.
//
//	technician's node                             device
//	command or page --> outgoing session --------> broker --> a kind of session
//	                    (packages below this one)     \--> the audit log
//
// The mechanisms are in package session. The broker serves the kinds that any feature
// declares, and decides by this machine's own plan. A session that this node has opened
// ends here too when its right does, since the device may have no tunnel left to say so.
package sessions
