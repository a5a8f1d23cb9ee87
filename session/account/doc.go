// Package account finds the OS user that a session asks for, and starts
// programs as that user.
//
// A node that runs as root offers every account that may log in, except root
// under another name. On Windows, root is LocalSystem, and a node that runs as
// that offers itself, the two other built-in service accounts, and whoever is
// logged in. Any other node offers its own user only. An account that has
// expired is refused, and a nologin file refuses all but jobs. Neither applies to root.
//
// Promises: a child inherits nothing from the node: no variable, no open file, no
// ignored signal. Its user and groups are changed for good before it runs. On
// Windows it gets exactly its arguments, or is not started.
//
// It does not ask the policy, which the broker has done, does not run PAM, and
// logs no person in to Windows.
package account
