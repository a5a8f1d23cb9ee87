// Package shelf keeps a store's files, in a folder or in an S3 bucket.
//
// Names are relative, with slashes. A file appears whole or not at all, and is durable when Put
// returns. Both kinds hold the same names, so that plain restic reads either.
package shelf
