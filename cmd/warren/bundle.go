package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/diagnostics"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

type bundleJSON struct {
	File  string `json:"file"`
	Bytes int    `json:"bytes"`
	// Items names the files in the archive: `version.json`, `doctor.json`, `status.json`, `peers.json`,
	// `warren.yaml`, `log.txt` and `goroutines.txt`.
	Items []string `json:"items"`
}

func newBundle(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "bundle [FILE]",
		Short: "Pack diagnostic information for somebody who helps you",
		Long: `Pack diagnostic information into a tar.gz file for somebody who helps you: the
results of doctor, status, peers, version, options, recent log lines, and what
the node is doing. It contains names and addresses of machines and people, but
no keys, links or passphrases. FILE can be - for standard output.`,
		Example: "  warren bundle\n  warren bundle /tmp/broken.tar.gz",
		Args:    upTo(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := a.dir()
			if err != nil {
				return err
			}
			if _, err := os.Stat(string(d)); errors.Is(err, fs.ErrNotExist) {
				return fault.New(fault.NotFound, "state folder %s does not exist", d).Try("warren init --name MESH, or warren join LINK")
			}
			now := time.Now()
			items, name, err := gather(cmd.Context(), d)
			if err != nil {
				return err
			}
			folder := fmt.Sprintf("warren-%s-%s", name, now.UTC().Format("20060102-150405"))
			var packed bytes.Buffer
			if err := diagnostics.Bundle(&packed, folder, now, diagnostics.Of(statedir.At(d)), items); err != nil {
				return err
			}
			file := folder + ".tar.gz"
			if len(args) > 0 {
				file = args[0]
			}
			if file == "-" {
				_, err := a.out.Write(packed.Bytes())
				return err
			}
			if err := writeNew(file, packed.Bytes()); err != nil {
				return err
			}
			out := bundleJSON{File: file, Bytes: packed.Len(), Items: []string{}}
			for _, i := range items {
				out.Items = append(out.Items, i.Name)
			}
			if a.json {
				// JSON of bundle.
				return a.printJSON(out)
			}
			a.say("%s: %s", file, strings.Join(out.Items, ", "))
			a.say("It contains names and addresses, but no keys, links or passphrases.")
			return nil
		},
	}
}

// gather collects the items; what cannot be had says so in its place. name is
// this machine's.
func gather(ctx context.Context, d platform.Dir) (items []diagnostics.Item, name string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*nodeWait)
	defer cancel()
	c := client.NewLocal(d)
	defer c.Close()
	status, serr := c.Node.Status(ctx, &warrenv1.StatusRequest{})
	peers, perr := c.Node.Peers(ctx, &warrenv1.PeersRequest{})
	evidence, eerr := c.Care.Evidence(ctx, &warrenv1.EvidenceRequest{})
	add := func(name string, err error, v any) {
		if err != nil {
			v = map[string]string{"error": fault.Of(err).Message}
		}
		item, jerr := diagnostics.JSON(name, v)
		if jerr != nil {
			item = diagnostics.Item{Name: name, Text: []byte(jerr.Error())}
		}
		items = append(items, item)
	}
	add("version.json", nil, versionOf())
	add("doctor.json", nil, examine(ctx, d))
	add("status.json", serr, statusOf(status))
	add("peers.json", perr, peersOf(peers))
	items = append(items, diagnostics.Options(d))
	if eerr != nil {
		evidence = &warrenv1.EvidenceResponse{Log: fault.Of(eerr).Message + "\n", Goroutines: fault.Of(eerr).Message + "\n"}
	}
	items = append(items, diagnostics.Item{Name: "log.txt", Text: []byte(evidence.GetLog())}, diagnostics.Item{Name: "goroutines.txt", Text: []byte(evidence.GetGoroutines())})
	name = status.GetNode().GetName()
	if name == "" {
		name = "node"
	}
	return items, name, nil
}

// writeNew writes a file for its owner alone, and never over another.
func writeNew(file string, data []byte) error {
	f, err := platform.CreateSecret(file)
	switch {
	case errors.Is(err, fs.ErrExist):
		return fault.New(fault.Conflict, "%s already exists", file).Try("another file name")
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.NotFound, "the folder of %s does not exist", file).Try("another folder")
	case err != nil:
		return fault.New(fault.Denied, "cannot write %s: %w", file, errors.Unwrap(err)).Try("another folder")
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", file, err), os.Remove(file))
	}
	return nil
}
