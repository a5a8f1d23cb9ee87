package main

import (
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// names are what texts may speak of: the files of the tree, its tests, and what
// its packages declare.
type names struct {
	paths    []string
	declared map[string]bool // "broker.Hub", "TestCompare"
	tests    []string        // "warren/consensus/policy.TestCompare"
	texts    []text
}

// text is a document, or the comments of a Go file.
type text struct{ where, words string }

func (n *names) add(rel string, tree *ast.File) {
	if n.declared == nil {
		n.declared = map[string]bool{}
	}
	pkg := strings.TrimSuffix(tree.Name.Name, "_test")
	n.declared[pkg] = true
	for _, decl := range tree.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			n.declared[f.Name.Name], n.declared[pkg+"."+f.Name.Name] = true, true // methods too
			if strings.HasPrefix(f.Name.Name, "Test") {
				n.tests = append(n.tests, "warren/"+path.Dir(rel)+"."+f.Name.Name)
			}
		}
	}
	for name := range tree.Scope.Objects {
		n.declared[pkg+"."+name] = true
	}
	var comments strings.Builder
	for _, c := range tree.Comments {
		comments.WriteString(c.Text())
	}
	n.texts = append(n.texts, text{rel, comments.String()})
}

// knows reports whether something is declared by this name, or, where the name ends
// in a star or an ellipsis, by one that begins so.
func (n *names) knows(name string) bool {
	begin := strings.TrimRight(name, "*…")
	if begin == name {
		return n.declared[name]
	}
	for d := range n.declared {
		if strings.HasPrefix(d, begin) {
			return true
		}
	}
	return false
}

// there reports whether the tree has a file or folder by this name, by the end of
// its path, or without its ending: engine/view for mesh/engine/view.go.
func (n *names) there(root, from, name string) bool {
	for _, base := range []string{root, filepath.Join(root, path.Dir(from))} {
		if found, _ := filepath.Glob(filepath.Join(base, name)); len(found) > 0 {
			return true
		}
	}
	for _, p := range n.paths {
		parts := strings.Split(p, "/")
		end := strings.Join(parts[max(0, len(parts)-1-strings.Count(name, "/")):], "/")
		for _, e := range []string{end, strings.TrimSuffix(end, ".go")} {
			if ok, _ := path.Match(name, e); ok {
				return true
			}
		}
	}
	return false
}

var (
	quoted   = regexp.MustCompile("`[^`\n]+`")
	link     = regexp.MustCompile(`\]\(([^):# ]+)[)# ]`)
	document = regexp.MustCompile(`[\w./-]*\w\.(?:md|go)\b`)
	test     = regexp.MustCompile(`\b(?:Test|Benchmark|Fuzz)[A-Z]\w+[*…]?`)
	source   = regexp.MustCompile(`^[\w.*-][\w./*-]*\.(go|ts|tsx|mjs|sh|proto|md|c|h)$`)
	exported = regexp.MustCompile(`^([a-z]\w*)\.[A-Z]\w*[*…]?`)
	built    = regexp.MustCompile(`^(bin|dist)/|node_modules`)
)

// check finds names in documents that the tree does not have.
func (n *names) check(root string, r *report) {
	for _, t := range n.texts {
		var files []string
		if strings.HasSuffix(t.where, ".go") {
			files = document.FindAllString(t.words, -1)
		} else {
			for _, m := range link.FindAllStringSubmatch(t.words, -1) {
				files = append(files, m[1])
			}
			for _, name := range test.FindAllString(t.words, -1) {
				if !n.knows(name) {
					r.find(t.where, "there is no %s", name)
				}
			}
		}
		for _, span := range quoted.FindAllString(t.words, -1) {
			if strings.HasSuffix(t.where, ".go") {
				break
			}
			for _, word := range strings.Fields(strings.Trim(span, "`")) {
				word = strings.TrimRight(strings.TrimSuffix(strings.TrimPrefix(word, "./"), "/..."), ",;:/")
				first, _, deeper := strings.Cut(word, "/")
				if _, err := os.Stat(filepath.Join(root, first)); source.MatchString(word) || deeper && first != "" && err == nil {
					files = append(files, word)
				}
				if m := exported.FindStringSubmatch(word); m != nil && n.declared[m[1]] && !n.knows(m[0]) {
					r.find(t.where, "there is no %s", m[0])
				}
			}
		}
		for _, name := range files {
			if strings.HasPrefix(name, "/") { // the system's
				continue
			}
			if !built.MatchString(name) && !n.there(root, t.where, name) {
				r.find(t.where, "there is no %s", name)
			}
		}
	}
}
