package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	// containerUser is the user and the group of the node in a container.
	containerUser = 65532
	// containerState is the state folder in a container, and its only volume.
	containerState = "/var/lib/warren"
)

// object is a JSON object. Its keys are written in order.
type object = map[string]any

// imageFolder is the folder of the container images, beside that of the packages.
func (o options) imageFolder() string { return filepath.Clean(o.to) + "-container" }

// image writes the container image of a package's files as one archive, which is both an OCI layout
// and what docker load reads.
func (r release) image(dir string, entries []entry) error {
	layer, err := r.imageLayer(entries)
	if err != nil {
		return fmt.Errorf("pack the image: %w", err)
	}
	tag := strings.NewReplacer("+", "-", "~", "-").Replace(r.version)
	archive := newArchive(r.when)
	archive.add("blobs/", 0o755, 0, nil)
	archive.add("blobs/sha256/", 0o755, 0, nil)

	layerBlob := archive.addBlob("application/vnd.oci.image.layer.v1.tar+gzip", squeezed(layer))
	configBlob := archive.addBlob("application/vnd.oci.image.config.v1+json", archive.encode(r.imageConfig(digestOf(layer))))
	const manifestType = "application/vnd.oci.image.manifest.v1+json"
	manifest := archive.addBlob(manifestType, archive.encode(object{"schemaVersion": 2, "mediaType": manifestType, "config": configBlob, "layers": []blob{layerBlob}}))
	manifest.Annotations = map[string]string{"io.containerd.image.name": "docker.io/library/warren:" + tag, "org.opencontainers.image.ref.name": tag}

	archive.add("oci-layout", 0o644, 0, archive.encode(object{"imageLayoutVersion": "1.0.0"}))
	archive.add("index.json", 0o644, 0, archive.encode(object{"schemaVersion": 2, "manifests": []blob{manifest}}))
	archive.add("manifest.json", 0o644, 0, archive.encode([]object{{"Config": configBlob.path(), "Layers": []string{layerBlob.path()}, "RepoTags": []string{"warren:" + tag}}}))
	whole, err := archive.finish()
	if err != nil {
		return fmt.Errorf("pack the image: %w", err)
	}
	return write(filepath.Join(dir, r.name()+".image.tar"), whole)
}

// imageLayer returns the image's file system: the program, its licences and the public root certificates.
func (r release) imageLayer(entries []entry) ([]byte, error) {
	layer := newArchive(r.when)
	for _, folder := range []string{"etc", "etc/ssl", "etc/ssl/certs", "usr", "usr/bin", "usr/share", "usr/share/doc", "usr/share/doc/warren", "var", "var/lib"} {
		layer.add(folder+"/", 0o755, 0, nil)
	}
	layer.add("tmp/", 0o1777, 0, nil)
	layer.add(containerState[1:]+"/", 0o700, containerUser, nil)
	layer.add("etc/passwd", 0o644, 0, fmt.Appendf(nil, "warren:x:%d:%[1]d::%s:/sbin/nologin\n", containerUser, containerState))
	layer.add("etc/group", 0o644, 0, fmt.Appendf(nil, "warren:x:%d:\n", containerUser))

	var roots []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil { // a file of certificates cannot say that one is trusted only in part
			roots = append(roots, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	layer.add("etc/ssl/certs/ca-certificates.crt", 0o644, 0, roots)

	for _, e := range entries {
		if folder := path.Dir(e.at); folder != "usr/bin" && folder != "usr/share/doc/warren" {
			continue
		}
		content, err := os.ReadFile(e.from)
		if err != nil {
			return nil, err
		}
		layer.add(e.at, int64(e.mode.Perm()), 0, content)
	}
	return layer.finish()
}

func (r release) imageConfig(layerDigest string) object {
	return object{
		"created": r.when, "os": "linux", "architecture": r.arch,
		"rootfs": object{"type": "layers", "diff_ids": []string{layerDigest}},
		"config": object{
			"User":         fmt.Sprintf("%d:%[1]d", containerUser),
			"Env":          []string{"PATH=/usr/bin", "WARREN_STATE=" + containerState},
			"WorkingDir":   containerState,
			"Volumes":      object{containerState: object{}},
			"Entrypoint":   []string{"/usr/bin/warren"},
			"Cmd":          []string{"up"},
			"ExposedPorts": object{"41820/tcp": object{}, "41820/udp": object{}},
			"Healthcheck":  object{"Test": []string{"CMD", "/usr/bin/warren", "status", "--check"}, "Interval": 30 * time.Second, "Timeout": 20 * time.Second, "StartPeriod": time.Minute},
			"Labels":       object{"org.opencontainers.image.title": "warren", "org.opencontainers.image.version": r.version},
		},
	}
}

// blob is an OCI content descriptor.
type blob struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

func (b blob) path() string { return "blobs/" + strings.Replace(b.Digest, ":", "/", 1) }

// memoryArchive is a tar archive in memory, which collects its errors for finish.
type memoryArchive struct {
	bytes  bytes.Buffer
	writer *tar.Writer
	when   time.Time
	err    error
}

func newArchive(when time.Time) *memoryArchive {
	a := &memoryArchive{when: when}
	a.writer = tar.NewWriter(&a.bytes)
	return a
}

// add writes a file, or a folder if the name ends in a slash.
func (a *memoryArchive) add(name string, mode int64, owner int, content []byte) {
	headerErr := a.writer.WriteHeader(&tar.Header{Name: name, Mode: mode, Uid: owner, Gid: owner, Size: int64(len(content)), ModTime: a.when, Format: tar.FormatPAX})
	_, err := a.writer.Write(content)
	a.err = errors.Join(a.err, headerErr, err)
}

func (a *memoryArchive) addBlob(mediaType string, content []byte) blob {
	b := blob{MediaType: mediaType, Digest: digestOf(content), Size: len(content)}
	a.add(b.path(), 0o644, 0, content)
	return b
}

func (a *memoryArchive) encode(value any) []byte {
	text, err := json.Marshal(value)
	a.err = errors.Join(a.err, err)
	return text
}

func (a *memoryArchive) finish() ([]byte, error) {
	err := errors.Join(a.err, a.writer.Close())
	return a.bytes.Bytes(), err
}
