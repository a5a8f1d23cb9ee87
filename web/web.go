package web

import (
	"archive/zip"
	"embed"
	"io"
	"io/fs"
)

// Empty but for a placeholder until the pages are built.
//
//go:embed all:built
var built embed.FS

// Pages are the built pages, index.html among them where there are any. Each is
// unpacked as it is read.
func Pages() fs.FS {
	f, err := built.Open("built/pages.zip")
	if err != nil {
		return embed.FS{}
	}
	info, _ := f.Stat() // an embedded file does not fail
	pages, err := zip.NewReader(f.(io.ReaderAt), info.Size())
	if err != nil { // the build has made it
		panic(err)
	}
	return pages
}
