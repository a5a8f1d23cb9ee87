// Package browsers lets browsers outside the mesh reach a technician's own node.
//
//	browser == TLS ==> ingress == the same bytes, in the tunnel ==> technician's node
//	                   (package ingress)                            (package publish)
//
// TLS ends on the technician's node, which alone has the certificate's key. Nothing listens
// until the ingress has the option --ingress and the technician has published a name.
//
// Two services run under the public name. Package assist keeps the rooms of quick support, and
// package turnserver relays their video when the browsers have no direct path. Package passkey
// signs phones in to the pages that web/console serves outside the mesh. DESIGN.md gives the
// reasons for this design.
package browsers
