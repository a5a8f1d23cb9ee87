// Package shellword quotes words for a shell: in command lines that a shell runs, and in those that are shown for a person to type.
package shellword
