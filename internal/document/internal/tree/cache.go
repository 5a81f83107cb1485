package tree

import (
	"container/list"
	"crypto/sha256"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
)

// Cache keeps the trees of the JSON, YAML and TOML sources that were used last. A merge changes its trees, so each use
// gets a copy, which costs a small part of parsing. Properties and dotenv are parsed as fast as they are copied.
type Cache struct {
	// Sources is the number of sources to keep. The newest is always kept, and the others only up to MaxNodes in all.
	Sources int

	// newestFirst holds a *parsedSource for each element of byID. nodes is the sum of their nodes.
	newestFirst list.List
	byID        map[sourceID]*list.Element
	nodes       int
}

// sourceID has all the inputs that decide a source's trees.
type sourceID struct {
	format    docmodel.Format
	mediaType string
	digest    [sha256.Size]byte
}

// parsedSource has the trees that one source adds to a forest.
type parsedSource struct {
	id sourceID
	Forest
}

// Parse is Forest.Parse, but copies the trees of a known source. A nil Cache knows no source.
func (c *Cache) Parse(f *Forest, w docmodel.Runner, source *docmodel.Part, splitsAt SplitRule) error {
	if c == nil || docmodel.IsFlat(docmodel.FormatOf(*source)) {
		return f.Parse(w, source, splitsAt)
	}
	id := sourceID{format: docmodel.FormatOf(*source), digest: sha256.Sum256(source.Value)}
	if strings.Contains(source.MediaType, ";") { // Without a charset, a media type decides only the format.
		id.mediaType = source.MediaType
	}
	if element := c.byID[id]; element != nil {
		known := element.Value.(*parsedSource)
		if !f.hasRoomFor(&known.Forest) { // Only the parser can name the line at which the sources exceed a limit.
			return f.Parse(w, source, splitsAt)
		}
		c.newestFirst.MoveToFront(element)
		return f.appendCopy(w, &known.Forest, source, 0)
	}

	earlier := *f
	if err := f.Parse(w, source, splitsAt); err != nil {
		return err
	}
	added := Forest{
		Documents: f.Documents[len(earlier.Documents):],
		Budget:    docmodel.NodeBudget{Nodes: f.Budget.Nodes - earlier.Budget.Nodes},
		yamlBytes: f.yamlBytes - earlier.yamlBytes,
	}
	kept := &parsedSource{id: id}
	if err := kept.appendCopy(w, &added, nil, earlier.Budget.Nodes); err != nil {
		return err
	}
	c.keep(kept)
	return nil
}

// keep adds a source, and drops the oldest ones to make room.
func (c *Cache) keep(source *parsedSource) {
	c.nodes += source.Budget.Nodes
	for len(c.byID) > 0 && (len(c.byID) >= c.Sources || c.nodes > docmodel.MaxNodes) {
		oldest := c.newestFirst.Remove(c.newestFirst.Back()).(*parsedSource)
		delete(c.byID, oldest.id)
		c.nodes -= oldest.Budget.Nodes
	}
	if c.byID == nil {
		c.byID = map[sourceID]*list.Element{}
	}
	c.byID[source.id] = c.newestFirst.PushFront(source)
}

func (f *Forest) hasRoomFor(other *Forest) bool {
	return f.Budget.Nodes+other.Budget.Nodes <= docmodel.MaxNodes &&
		f.yamlBytes+other.yamlBytes <= docmodel.MaxRenderBytes
}

// appendCopy appends copies of the documents of another forest, as if f had parsed them from source. The other forest
// has numbered its nodes after nodesBefore earlier ones.
func (f *Forest) appendCopy(w docmodel.Runner, other *Forest, source *docmodel.Part, nodesBefore int) error {
	return w.Run(int64(other.Budget.Nodes)*NodeBytes, func() error {
		for _, original := range other.Documents {
			doc := *original
			doc.Source, doc.Precedence, doc.Root = source, len(f.Documents), new(Node)
			doc.Root.copyFrom(original.Root, &doc, int32(f.Budget.Nodes-nodesBefore))
			f.Documents = append(f.Documents, &doc)
		}
		f.Budget.Nodes += other.Budget.Nodes
		f.yamlBytes += other.yamlBytes
		return nil
	})
}

// copyFrom makes n a deep copy of a parsed node, with Order raised by shift. The copy belongs to the document from. It
// shares the formatting, which nothing changes.
func (n *Node) copyFrom(original *Node, from *Document, shift int32) {
	*n = *original
	n.From = from
	n.Order += shift
	if len(original.Children) == 0 {
		return
	}
	children := make([]Node, len(original.Children))
	n.Children = make([]*Node, len(children))
	if original.ByName != nil {
		n.ByName = make(map[string]*Node, len(children))
	}
	for i, child := range original.Children {
		children[i].copyFrom(child, from, shift)
		n.Children[i] = &children[i]
		if n.ByName != nil {
			n.ByName[child.Name] = &children[i]
		}
	}
}
