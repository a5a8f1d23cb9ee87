// Package account finds the OS user that a session asks for, and starts
// programs as that user.
//
// A node that runs as root offers every account that may log in, except root under another name. On
// Windows, root means LocalSystem, and a node that runs as LocalSystem offers itself, the two other
// built-in service accounts, and the logged-in users. Any other node offers only its own user. An
// expired account is refused, and a nologin file blocks everything except jobs. Neither rule
// applies to root.
//
// A child inherits no variable, open file or ignored signal from the node. Its user and groups are
// changed permanently before it runs. On Windows it gets exactly its arguments, or is not started.
//
// The package does not check the policy, which the broker has done. It does not run PAM, and does
// not log anybody in to Windows.
package account
