// Package names gives members and adopted hosts their DNS names.
//
// A member is DEVICE.MESH.internal, a host HOST.SITE.MESH.internal. Every look-up
// reads the trust log itself: there is no table to keep, and no other machine is
// asked. Package feature/sites/resolver serves the names to other programs.
package names
