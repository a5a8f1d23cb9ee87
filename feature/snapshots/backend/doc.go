// Package backend keeps a store's files, in a folder or in an S3 bucket.
//
// File names are relative, and use slashes. A file appears whole or not at all, and is durable when
// Put returns. A folder and a bucket use the same names, so that plain restic can read either.
package backend
