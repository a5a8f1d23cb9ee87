// Package winfs handles the peculiarities of Windows file systems for copies and SFTP: invalid
// names, the form of paths, files that another program briefly locks, and cloud placeholders.
//
// A name that CheckName accepts is a single entry of a folder. It is never a data stream, a device
// or another spelling of a name.
//
// It does not decide who may read or write; Windows does.
package winfs
