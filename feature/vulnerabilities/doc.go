// Package vulnerabilities lets admins bring feeds of security advisories into the mesh, and lets admins and
// managers accept the risk of a vulnerability.
//
// Other features do the rest. The monitoring feature owns the controllers' store of feeds, compares
// inventories with the feeds, and raises the alerts. The jobs feature lists the findings, and
// creates the job that fixes them.
package vulnerabilities
