// Package account finds the OS user that a session asks for, and starts
// programs as that user.
//
// A node that runs as root offers every account that may log in, except root
// under another name. Any other node offers its own user only.
//
// Promises: a child inherits nothing from the node: no variable, no open file, no
// ignored signal. Its user and groups are changed for good before it runs.
//
// It does not ask the policy, which the broker has done, and does not run PAM.
package account
