// Package browsers lets browsers outside the mesh reach a technician's own node.
//
//	browser == TLS ==> ingress == the same bytes, in the tunnel ==> technician's node
//	                   (package ingress)                            (package publish)
//
// TLS ends on the technician's node, which alone has the certificate's key. Nothing listens
// until the ingress has the option --ingress and the technician has published a name.
//
// Under the name, package assist keeps the rooms of quick support, whose pictures package
// turnserver relays where it has to. Package passkey signs phones in to the pages that web/console
// serves outside. DESIGN.md gives the reasons.
package browsers
