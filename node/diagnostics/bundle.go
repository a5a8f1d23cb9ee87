package diagnostics

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"go.yaml.in/yaml/v3"

	"warren/node/platform"
)

// Item is one file of a support bundle, the archive that a user sends to get help.
type Item struct {
	Name string
	Text []byte
}

// JSON returns an item that holds v as indented JSON.
func JSON(name string, v any) (Item, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return Item{}, fmt.Errorf("encode %s: %w", name, err)
	}
	return Item{name, b.Bytes()}, nil
}

// Options returns an item that holds warren.yaml, rewritten from its parsed form. Comments and
// anything else that is not an option are left out.
func Options(dir platform.Dir) Item {
	item := Item{Name: "warren.yaml"}
	cfg, err := platform.ReadConfig(dir.Config())
	if err != nil {
		item.Text = []byte("# warren.yaml cannot be read; see doctor.json for the line\n")
		return item
	}

	text, err := yaml.Marshal(cfg.Given())
	if err != nil {
		text = []byte("# " + err.Error() + "\n")
	}
	item.Text = text
	return item
}

// Bundle writes items to w as a tar.gz, inside folder. r removes the secrets from each item.
func Bundle(w io.Writer, folder string, at time.Time, r *Redactor, items []Item) error {
	zip := gzip.NewWriter(w)
	out := tar.NewWriter(zip)

	for _, item := range items {
		text := []byte(r.Text(string(item.Text)))
		err := out.WriteHeader(&tar.Header{
			Typeflag: tar.TypeReg, Name: folder + "/" + item.Name, Mode: 0o600, Size: int64(len(text)), ModTime: at,
		})
		if err == nil {
			_, err = out.Write(text)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", item.Name, err)
		}
	}

	if err := out.Close(); err != nil {
		return fmt.Errorf("end bundle: %w", err)
	}
	if err := zip.Close(); err != nil {
		return fmt.Errorf("end bundle: %w", err)
	}
	return nil
}
