package main

import (
	"bytes"
	"embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"go.yaml.in/yaml/v3"

	"warren/fleet/update"
)

//go:embed scripts
var scripts embed.FS

// recipe is what nfpm is told (https://nfpm.goreleaser.com/docs/configuration).
type recipe struct {
	Name          string            `yaml:"name"`
	Arch          string            `yaml:"arch"`
	Platform      string            `yaml:"platform"`
	Version       string            `yaml:"version"`
	VersionSchema string            `yaml:"version_schema"`
	Release       string            `yaml:"release"`
	Section       string            `yaml:"section"`
	Priority      string            `yaml:"priority"`
	Maintainer    string            `yaml:"maintainer"`
	Description   string            `yaml:"description"`
	License       string            `yaml:"license"`
	Recommends    []string          `yaml:"recommends"`
	MTime         time.Time         `yaml:"mtime"`
	NoGlobbing    bool              `yaml:"disable_globbing"`
	Umask         int               `yaml:"umask"`
	Contents      []content         `yaml:"contents"`
	Scripts       map[string]string `yaml:"scripts"`
	RPM           struct {
		BuildHost   string `yaml:"buildhost"`
		Group       string `yaml:"group"`
		Summary     string `yaml:"summary"`
		Compression string `yaml:"compression"`
	} `yaml:"rpm"`
	Deb struct {
		Compression string `yaml:"compression,omitempty"`
	} `yaml:"deb"`
}

type content struct {
	Src  string `yaml:"src"`
	Dst  string `yaml:"dst"`
	Type string `yaml:"type,omitempty"`
	Info struct {
		Mode  os.FileMode `yaml:"mode"`
		MTime time.Time   `yaml:"mtime"`
	} `yaml:"file_info"`
}

const (
	summary     = "remote monitoring, management and access without a central server"
	description = summary + `
warren monitors, patches and backs up your machines, watches the switches,
printers and sensors around them, and keeps the register of what you own. It
opens their terminals, desktops, files and ports over a peer-to-peer WireGuard
mesh, and access keeps working when every controller is down.
`
)

// scriptOf is what a package runs before or after something: what all have in
// common, and its own.
func scriptOf(when string) ([]byte, error) {
	common, err := scripts.ReadFile("scripts/common.sh")
	if err != nil {
		return nil, fmt.Errorf("script: %w", err)
	}
	own, err := scripts.ReadFile("scripts/" + when + ".sh")
	if err != nil {
		return nil, fmt.Errorf("script: %w", err)
	}
	return append(common, own...), nil
}

// recipe has what all packages have in common.
func (r release) recipe(name, summary, description, licence string) recipe {
	c := recipe{
		Name: name, Arch: r.arch, Platform: "linux", Version: r.version, VersionSchema: "none", Release: "1",
		Section: "net", Priority: "optional", Maintainer: "The warren authors <warren@localhost>",
		Description: description, License: licence, MTime: r.when, NoGlobbing: true, Umask: 0o022, Scripts: map[string]string{},
	}
	c.RPM.BuildHost = "localhost"
	c.RPM.Group = "System Environment/Daemons"
	c.RPM.Summary = summary
	c.RPM.Compression = "gzip"
	if r.small { // with gzip it would exceed maxDownload
		c.Release = update.SmallRevision
		c.Deb.Compression = "zstd:19"
		c.RPM.Compression = "zstd:19"
	}
	return c
}

// pack makes one package of warren itself.
func (r release) pack(format string, entries []entry) error {
	c := r.recipe("warren", summary, description, "Apache-2.0")
	c.Recommends = []string{"nftables"} // for gateways
	for _, when := range []string{"preinstall", "postinstall", "preremove", "postremove"} {
		text, err := scriptOf(when)
		if err != nil {
			return err
		}
		path := filepath.Join(r.scratch, "scripts", when+".sh")
		if err := write(path, text); err != nil {
			return err
		}
		c.Scripts[when] = path
	}
	return r.runNFPM(format, c, entries)
}

// runNFPM has nfpm make one package.
func (r release) runNFPM(format string, c recipe, entries []entry) error {
	for _, e := range entries {
		if e.only != "" && e.only != format {
			continue
		}
		one := content{Src: e.from, Dst: "/" + e.at, Type: e.kind}
		one.Info.Mode = e.mode
		one.Info.MTime = r.when
		c.Contents = append(c.Contents, one)
	}
	text, err := yaml.Marshal(c)
	if err != nil {
		return fmt.Errorf("recipe: %w", err)
	}
	path := filepath.Join(r.scratch, format+".yaml")
	if err := write(path, text); err != nil {
		return err
	}
	target := r.to
	if r.small {
		target = filepath.Join(r.to, r.smallFile(format))
	}
	cmd := exec.Command(r.nfpm, "package", "-f", path, "-p", format, "-t", target) //nolint:noctx // ends by itself
	cmd.Env = append(os.Environ(), "SOURCE_DATE_EPOCH="+strconv.FormatInt(r.epoch, 10))
	var said bytes.Buffer
	cmd.Stdout = &said
	cmd.Stderr = &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("nfpm: %w\n%s", err, said.Bytes())
	}
	return nil
}
