package action

import (
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
)

func TestActionsOfSensorsAndVirtualMachinesAreChecked(t *testing.T) {
	t.Parallel()
	// Words are separated by |, and an option begins with -.
	for line, want := range map[string]string{
		"sensor.set|interval=60|area=north wing|mode=": "",
		"sensor.set|interval":                          "KEY=VALUE",
		"sensor.set|=1":                                "not a key",
		"sensor.set|a=1|a=2":                           "twice",
		"sensor.set|a=\x1b[2J":                         "not one line",
		"sensor.update|1.5|-url=http://fw.lan/a.bin":   "",
		"sensor.update|1.5|-url=a.bin":                 "not the URL",
		"sensor.update":                                "one version",
		"sensor.forget|x":                              "no arguments",
		"vm.resize|-size=t3.large|-stop=true":          "",
		"vm.resize|-memory=512":                        "",
		"vm.resize|-size=t3.large|-cpus=2":             "either",
		"vm.resize|-cpus=0":                            "from 1 on",
		"vm.resize|-cpus=1|-force=true":                "",
		"vm.resize|-cpus=1|-force=no":                  "only be true",
		"vm.resize|-cpus=1|-hard=true":                 "no option",
		"vm.tag|env=test|spare|-remove=a\nb":           "",
		"vm.tag|env=test|-remove=env":                  "twice",
		"vm.tag":                                       "no tag",
	} {
		words := strings.Split(line, "|")
		a, got := &jobv1.Action{Name: words[0], Options: map[string]string{}}, "unknown"
		for _, word := range words[1:] {
			if name, value, _ := strings.Cut(word, "="); strings.HasPrefix(name, "-") {
				a.Options[name[1:]] = value
			} else {
				a.Args = append(a.Args, word)
			}
		}
		for _, known := range Polled() {
			if known.Name != a.GetName() {
				continue
			}
			got = ""
			if known.Check(a) != nil {
				got = known.Check(a).Error()
			}
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%q: %q, want %q", line, got, want)
		}
	}
}
