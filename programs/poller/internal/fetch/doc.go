// Package fetch makes the HTTP request of the kinds that poll a URL.
//
// Each request has a connection of its own and speaks HTTP/1.1, without a proxy. A redirect is
// followed within the target's origin, and from HTTP to HTTPS on the target's host. The secret is
// sent only to the target's origin, and also to port 443 if the target has port 80.
//
// No error quotes what a server has sent, since a server can echo the secret.
package fetch
