package store

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/units"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"warren/internal/destination"
	"warren/programs/telemetry/internal/yamlfile"
)

const (
	maxSettingsBytes = 64 << 10
	hiddenSecret     = "<secret>"
	// keepAsAudit is the value of Recordings that keeps recordings as long as their audit records.
	keepAsAudit = "audit"
)

// Settings is the content of the storage document, which an admin sets with warren storage apply.
type Settings struct {
	Retention model.Duration `yaml:"retention"`
	// MaxSize is the size past which the oldest samples are deleted early.
	MaxSize units.Base2Bytes `yaml:"max_size,omitempty"`
	Remote  Remote           `yaml:"remote,omitempty"`
	// Recordings is how long session recordings are kept: "audit", or a number of days such as
	// "90d". The controllers' nodes read it from the YAML that Describe writes.
	Recordings string `yaml:"recordings,omitempty"`
}

func defaultSettings() Settings { return Settings{Retention: model.Duration(30 * 24 * time.Hour)} }

// ParseSettings parses and validates a storage document. An empty document gives the defaults.
func ParseSettings(body []byte) (Settings, error) {
	s := defaultSettings()
	content, err := yamlfile.Text(body, maxSettingsBytes)
	if err != nil {
		return s, err
	}
	root, err := yamlfile.Root(content)
	if errors.Is(err, yamlfile.ErrEmpty) {
		return s, nil
	} else if err != nil {
		return s, err
	}
	if err := yamlfile.Expect(root, yamlfile.Storage); err != nil {
		return s, err
	}

	remote := &s.Remote
	err = yamlFields{
		"retention":  scalarField(s.setRetention),
		"max_size":   scalarField(s.setMaxSize),
		"recordings": scalarField(s.setRecordings),
		"remote": yamlFields{
			"write": urlField(&remote.Write), "query": urlField(&remote.Query), "tenant": textField(&remote.Tenant), "primary": scalarField(remote.setPrimary),
			"username": textField(&remote.Username), "password": textField(&remote.Password), "bearer_token": textField(&remote.BearerToken),
		}.parseMapping,
	}.parseMapping(root)
	if err != nil {
		return s, yamlfile.Explain(content, err)
	}
	return s, remote.validate()
}

// yamlFields maps each key of a YAML mapping to the function that parses its value. Unlike the YAML
// library's decoder, it gives errors that name lines and no Go types.
type yamlFields map[string]func(*yaml.Node) error

func (f yamlFields) parseMapping(n *yaml.Node) error {
	known := strings.Join(slices.Sorted(maps.Keys(f)), ", ")
	if n.Kind != yaml.MappingNode && n.Tag != "!!null" || len(n.Content)%2 != 0 {
		return fmt.Errorf("line %d: expected lines of the form \"key: value\", with the keys %s", n.Line, known)
	}

	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		if f[key.Value] == nil {
			return fmt.Errorf("line %d: unknown key %.40q; the keys here are %s", key.Line, key.Value, known)
		}
		if seen[key.Value] {
			return fmt.Errorf("line %d: %s is set twice", key.Line, key.Value)
		}
		seen[key.Value] = true
		if err := f[key.Value](cmp.Or(pair[1].Alias, pair[1])); err != nil {
			return err
		}
	}
	return nil
}

// scalarField returns a parser that passes a one-line value to set. It ignores a null value.
func scalarField(set func(string) error) func(*yaml.Node) error {
	return func(n *yaml.Node) (err error) {
		switch v := strings.TrimSuffix(n.Value, "\n"); {
		case n.Tag == "!!null":
		case n.Kind != yaml.ScalarNode, strings.ContainsFunc(v, unicode.IsControl):
			err = errors.New("expected one value on one line")
		case strings.ContainsRune(v, '\u00a0'):
			err = errors.New("the value has a non-breaking space")
		case strings.Contains(v, hiddenSecret):
			err = errors.New(hiddenSecret + " stands for a hidden secret; put the real one there")
		default:
			err = set(v)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", n.Line, err)
		}
		return nil
	}
}

func textField(to *string) func(*yaml.Node) error {
	return scalarField(func(v string) error {
		*to = v
		return nil
	})
}

func urlField(to *string) func(*yaml.Node) error {
	return scalarField(func(v string) error {
		switch u, err := destination.ParseURL(v); {
		case err != nil:
			return err
		case u.User != nil:
			return errors.New("credentials belong in username and password, not in the URL")
		}
		*to = v
		return nil
	})
}

func (s *Settings) setRetention(v string) (err error) {
	s.Retention, err = model.ParseDuration(v)
	if ms := time.Duration(s.Retention).Milliseconds(); err != nil || ms < day || ms > 10*365*day {
		return fmt.Errorf("retention %.40q is not a duration between 1d and 10y, such as 90d", v)
	}
	return nil
}

func (s *Settings) setRecordings(v string) error {
	if v == keepAsAudit {
		s.Recordings = v
		return nil
	}

	duration, err := model.ParseDuration(v)
	ms := time.Duration(duration).Milliseconds()
	if err != nil || ms < day || ms > 10*365*day || ms%day != 0 {
		return fmt.Errorf("recordings %.40q is neither audit nor whole days between 1d and 10y, such as 90d", v)
	}
	s.Recordings = fmt.Sprint(ms/day, "d")
	return nil
}

func (s *Settings) setMaxSize(v string) (err error) {
	if s.MaxSize, err = units.ParseBase2Bytes(strings.ReplaceAll(v, " ", "")); err != nil || s.MaxSize < 256*units.MiB {
		return fmt.Errorf("max_size %.40q is not a size of at least 256MiB, such as 20GiB", v)
	}
	return nil
}

// setPrimary accepts only "true". It refuses "false", because a controller built from commit
// 069cf475 would refuse that line too.
func (r *Remote) setPrimary(v string) error {
	if r.Primary = v == "true"; !r.Primary {
		return errors.New("primary can only be true; to switch it off, remove the line")
	}
	return nil
}

func (r Remote) validate() error {
	switch {
	case r.Primary && (r.Write == "" || r.Query == ""):
		return errors.New("a primary remote storage needs URLs in both write and query")
	case r.Primary && strings.Contains(r.Tenant, "|"):
		return errors.New("a primary remote storage has one tenant, so its name has no |")
	case r != Remote{} && r.Write == "" && r.Query == "":
		return errors.New("remote needs a URL in write, in query or in both")
	case r.Password != "" && r.Username == "":
		return errors.New("remote has a password but no username")
	case r.Username != "" && r.BearerToken != "":
		return errors.New("remote has both a username and a bearer_token; keep one")
	case strings.Contains(r.Query, "/api/v1/query"), strings.ContainsAny(r.Query, "?#"):
		return errors.New("query is the URL before /api/v1/query, without parameters")
	}
	return nil
}

// Describe returns sentences that say what the settings do, and the settings as YAML. Both leave
// out the secrets.
func (s Settings) Describe() (summary []string, redacted string, err error) {
	for _, secret := range []*string{&s.Remote.Password, &s.Remote.BearerToken} {
		if *secret != "" {
			*secret = hiddenSecret
		}
	}
	if base, _, ok := strings.Cut(s.Remote.Write, "?"); ok {
		s.Remote.Write = base + "?" + hiddenSecret
	}

	size := fmt.Sprintf("%d %% of its disk", diskPercent)
	if s.MaxSize != 0 {
		size = s.MaxSize.String()
	}
	summary = []string{fmt.Sprintf("Each controller keeps samples for %s, in at most %s.", s.Retention, size)}
	switch r := s.Remote; {
	case r.Primary:
		summary = []string{
			fmt.Sprintf("New samples are sent to %s, and queries are evaluated by %s.", r.Write, r.Query),
			"Each controller deletes what that storage has taken, unless alert rules read it.",
			fmt.Sprintf("It keeps the rest for %s, in at most %s.", s.Retention, size),
		}
	default:
		if r.Write != "" {
			summary = append(summary, fmt.Sprintf("New samples are also sent to %s.", r.Write))
		}
		if r.Query != "" {
			summary = append(summary, fmt.Sprintf("Queries read older samples from %s.", r.Query))
		}
	}

	if s.Recordings == keepAsAudit {
		summary = append(summary, "Recordings are kept as long as their audit records, while there is room.")
	} else if s.Recordings != "" {
		summary = append(summary, fmt.Sprintf("Recordings are deleted after %s.", s.Recordings))
	}

	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err = errors.Join(encoder.Encode(s), encoder.Close())
	return summary, out.String(), err
}
