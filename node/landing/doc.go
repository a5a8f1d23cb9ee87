// Package landing serves the page that a browser shows for an invite link. The page names the mesh,
// explains what joining means and what is and is never visible to others, and shows the command for
// each operating system.
//
//	https://HOST:PORT/j#w1.secret
//	                  |  +--- stays in the browser: a fragment is never sent,
//	                  |       and there is no script here that could read it
//	                  +------ one page, made when the node starts
//
// A controller must not be trusted with the link's secret. The page therefore has no script, form,
// image or link, its content security policy forbids them, and the user pastes the link by hand. It
// shows the mesh's name and a prefix of its ID, and reveals nothing about the members.
//
// Guarantees: the page has one path, matched byte for byte, and allows only GET and HEAD. It sets
// no cookie and stores nothing. It reads only the path, the method, the language and whether the
// browser runs on Windows. Requests are rate-limited by address. It is safe for concurrent use.
//
// Downloads serves the packages that an admin has published, each by its hash and with a
// rate limit of its own. It lists nothing. The command that fetches and checks one comes
// from a technician's node, since a hash on a controller's page would pin nothing.
//
// Browsers do not accept Ed25519 certificates, so Certificate creates an ECDSA certificate whose
// key lasts only as long as the process. It is self-signed, and browsers warn about it. The page
// does not need to be trusted, because warren join verifies the mesh by the link itself.
package landing
