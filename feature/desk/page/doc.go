// Package page serves the small web page on which the person at a machine opens and reads their
// tickets.
//
// The command "warren tickets ask" serves the page, not the node. The server therefore runs as the
// local user, has only that user's rights, and costs nothing once the command has ended. The page
// is plain HTML without scripts. Its URL contains a secret, which keeps other local users and other
// web sites out.
package page
