// Package buckettest runs MinIO on loopback, as an S3 server that checks signatures and hashes.
package buckettest
