package script

import (
	"embed"
	"path"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
)

//go:embed starter/*.sh starter/*.ps1
var starters embed.FS

// windowsSuffix ends the name of the starter script that does on Windows what the one
// without it does on Linux.
const windowsSuffix = "-windows"

// Starters lists the scripts that are built in, by name.
func Starters() (out []*jobv1.LibraryScript) {
	files, _ := starters.ReadDir("starter") // it is embedded
	for _, f := range files {
		out = append(out, Starter(NameOf(f.Name())))
	}
	slices.SortFunc(out, func(a, b *jobv1.LibraryScript) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out
}

// Starter is the built-in script of a name, or nil.
func Starter(name string) *jobv1.LibraryScript {
	file := name + ".sh"
	if strings.HasSuffix(name, windowsSuffix) {
		file = name + ".ps1"
	}
	text, err := starters.ReadFile("starter/" + file)
	if err != nil {
		return nil
	}
	s, err := Parse(path.Ext(file), string(text))
	if err != nil { // a test reads each
		return nil
	}
	s.Name = name
	s.Starter = true
	return s
}

// starterOf is the starter script that work is, under whatever name, or nil.
func starterOf(w *jobv1.Work) *jobv1.LibraryScript {
	text, err := normalise(w.GetScript().GetText())
	if err != nil {
		return nil
	}
	files, _ := starters.ReadDir("starter") // it is embedded
	for _, f := range files {
		if own, _ := starters.ReadFile("starter/" + f.Name()); string(own) == text {
			return Starter(NameOf(f.Name()))
		}
	}
	return nil
}

// IsStarter reports whether work is a starter script.
func IsStarter(w *jobv1.Work) bool { return starterOf(w) != nil }

// ChangesMachine reports whether work is a starter script, and not its dry run.
func ChangesMachine(w *jobv1.Work) bool {
	dry := w.GetParameters()["DRY_RUN"] == "yes" && !slices.Contains(w.GetSecrets(), "DRY_RUN")
	return !dry && IsStarter(w)
}

// Counterpart names the starter script to run on a system instead of work. It is empty
// unless work is a starter script for the other system.
func Counterpart(w *jobv1.Work, system string) string {
	switch s := starterOf(w); {
	case s.GetSystem() == Linux && system == Windows:
		return s.GetName() + windowsSuffix
	case s.GetSystem() == Windows && system == Linux:
		return strings.TrimSuffix(s.GetName(), windowsSuffix)
	}
	return ""
}
