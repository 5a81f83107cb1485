package client

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
)

// TreeFilesMax limits the files of a tree.
const TreeFilesMax = 4096

// TreeFile is one file of a document in FormatTree.
type TreeFile struct {
	// Path is relative and uses slashes. No element is empty, is "." or starts with "..".
	Path string
	// Bytes shares memory with the document.
	Bytes []byte
}

// DecodeTree returns the files of a document in FormatTree, sorted by path. It refuses
// links, unsafe and repeated paths, and a path that is both a file and a directory.
func DecodeTree(document []byte) ([]TreeFile, error) {
	unread := bytes.NewReader(document)
	archive := tar.NewReader(unread)
	var files []TreeFile
	isFile := map[string]bool{}
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) && len(document) > 0 {
			return files, nil
		} else if err != nil {
			return nil, fmt.Errorf("the document is not a tree: %w", err)
		}
		switch name := header.Name; {
		case len(files) == TreeFilesMax:
			return nil, fmt.Errorf("the tree has more than %d files", TreeFilesMax)
		case header.Typeflag != tar.TypeReg || header.Size > int64(unread.Len()):
			return nil, fmt.Errorf("%.256q in the tree is not a whole regular file", name)
		case !fs.ValidPath(name) || name == "." || strings.Contains("/"+name, "/..") || strings.Contains(name, `\`):
			return nil, fmt.Errorf("%.256q in the tree is not a safe path", name)
		case len(files) > 0 && name <= files[len(files)-1].Path:
			return nil, fmt.Errorf("%.256q in the tree is repeated or out of order", name)
		}
		for folder := path.Dir(header.Name); folder != "."; folder = path.Dir(folder) {
			if isFile[folder] {
				return nil, fmt.Errorf("%.256q in the tree is both a file and a directory", folder)
			}
		}
		isFile[header.Name] = true
		// The tar reader has consumed just the header, so the file's bytes come next. Slice them instead of
		// copying.
		start := len(document) - unread.Len()
		end := start + int(header.Size)
		files = append(files, TreeFile{header.Name, document[start:end:end]})
	}
}
