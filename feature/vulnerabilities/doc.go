// Package vulnerabilities lets admins bring feeds of security advisories into the mesh, and lets admins and
// managers accept the risk of a vulnerability.
//
// Monitoring owns the controllers' store of feeds, compares inventories with it and raises the alerts. Jobs
// lists the findings and makes the job that closes them.
package vulnerabilities
