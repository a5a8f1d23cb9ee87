// Package sessions is the feature for people's live work: terminals, desktops, files and
// forwards.
//
//	technician's node                             device
//	command or page --> outgoing session --------> broker --> a kind of session
//	                    (packages below this one)     \--> the audit log
//
// Package session has the mechanisms. The broker serves the kinds of session that all features
// declare, and authorises them by this machine's own plan. When a technician loses the right to a
// session, the technician's node also ends it, because the device may have no tunnel left through
// which to report the end.
package sessions
