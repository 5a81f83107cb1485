package agent

import (
	"slices"
	"strconv"
	"text/template/parse"
)

// The rewriter inserts calls of these functions. Their names appear in error messages.
const (
	printFunction    = "output"
	optionalFunction = "optional"
	fileFunction     = "filesGet"
)

// A rewriter changes a parsed template in three ways, for which text/template has no hooks:
//
//	{{.a}}                 {{.a | output}}                 refuses objects and lists
//	{{.a | default 1}}     {{optional . "a" | default 1}}  allows a missing key; also for required, coalesce and empty
//	{{.Files.Get "a"}}     {{filesGet "a"}}                leaves the name Files free for a key
type rewriter struct {
	// readsFiles is set once the rewriter has found a call of .Files.Get.
	readsFiles bool
}

// list rewrites a sequence of nodes in place, recursively.
func (r *rewriter) list(list *parse.ListNode) {
	if list == nil {
		return
	}
	for _, node := range list.Nodes {
		switch n := node.(type) {
		case *parse.ActionNode:
			r.pipe(n.Pipe)
			if len(n.Pipe.Decl) == 0 { // An assignment, such as {{$x := .a}}, prints nothing.
				n.Pipe.Cmds = append(n.Pipe.Cmds, newCall(printFunction, n.Pos))
			}
		case *parse.IfNode:
			r.branch(&n.BranchNode)
		case *parse.RangeNode:
			r.branch(&n.BranchNode)
		case *parse.WithNode:
			r.branch(&n.BranchNode)
		case *parse.TemplateNode:
			r.pipe(n.Pipe)
		}
	}
}

func (r *rewriter) branch(n *parse.BranchNode) {
	r.pipe(n.Pipe)
	r.list(n.List)
	r.list(n.ElseList)
}

// pipe rewrites the calls of .Files.Get and of the functions that allow a missing key, in a pipeline and in the
// pipelines nested in it.
func (r *rewriter) pipe(pipe *parse.PipeNode) {
	if pipe == nil {
		return
	}
	for i, command := range pipe.Cmds {
		for _, argument := range command.Args {
			// A chain, such as (.a | default .b).c, has its pipeline in Node.
			if chain, ok := argument.(*parse.ChainNode); ok {
				argument = chain.Node
			}
			if inner, ok := argument.(*parse.PipeNode); ok {
				r.pipe(inner)
			}
		}
		_, path := fieldPath(command.Args[0])
		switch last := len(command.Args) - 1; {
		// .Files.Get is a call only if it has an argument, piped in (i > 0) or written after it (last > 0).
		// Otherwise it reads the key Files/Get.
		case slices.Equal(path, []string{"Files", "Get"}) && (i > 0 || last > 0):
			command.Args[0], r.readsFiles = parse.NewIdentifier(fileFunction).SetPos(command.Pos), true
		// Any argument of these two functions may be missing, including one that is piped in.
		case isCallOf(command, "coalesce"), isCallOf(command, "empty"):
			allowMissingIn(command.Args[1:])
			if i > 0 {
				allowMissing(pipe.Cmds[i-1])
			}
		case !isCallOf(command, "default") && !isCallOf(command, "required"): // Other commands stay as they are.
		case i > 0: // .a | default 1
			allowMissing(pipe.Cmds[i-1])
		case last == 2: // default 1 .a
			allowMissingIn(command.Args[last:])
		}
	}
}

// allowMissingIn applies allowMissing to each argument. Only a command can call a function, so it first wraps
// the argument in a pipeline: .a becomes (optional . "a").
func allowMissingIn(arguments []parse.Node) {
	for i, argument := range arguments {
		value := &parse.CommandNode{NodeType: parse.NodeCommand, Pos: argument.Position(), Args: []parse.Node{argument}}
		allowMissing(value)
		arguments[i] = &parse.PipeNode{NodeType: parse.NodePipe, Pos: value.Pos, Cmds: []*parse.CommandNode{value}}
	}
}

// allowMissing makes a command that reads a key return null if the key is missing. Both .a.b and index .a "b"
// become optional . "a" "b". In a parenthesized pipeline, it rewrites the last command.
func allowMissing(command *parse.CommandNode) {
	if inner, ok := command.Args[0].(*parse.PipeNode); ok {
		allowMissing(inner.Cmds[len(inner.Cmds)-1])
	}
	if isCallOf(command, "index") {
		command.Args[0] = parse.NewIdentifier(optionalFunction).SetPos(command.Pos)
		if len(command.Args) > 1 { // index .db "max-conn" may also lack db.
			command.Args = slices.Concat(command.Args[:1], pathArguments(command.Args[1]), command.Args[2:])
		}
	} else if _, path := fieldPath(command.Args[0]); len(path) > 0 && len(command.Args) == 1 {
		command.Args = append(newCall(optionalFunction, command.Pos).Args, pathArguments(command.Args[0])...)
	}
}

// pathArguments turns .a.b into the arguments . "a" "b".
func pathArguments(node parse.Node) []parse.Node {
	start, path := fieldPath(node)
	nodes := []parse.Node{start}
	for _, name := range path {
		nodes = append(nodes, &parse.StringNode{
			NodeType: parse.NodeString,
			Pos:      node.Position(),
			Quoted:   strconv.Quote(name),
			Text:     name,
		})
	}
	return nodes
}

// fieldPath splits .a.b or $x.a.b into its start and its names. Any other node has no names.
func fieldPath(node parse.Node) (start parse.Node, path []string) {
	switch n := node.(type) {
	case *parse.FieldNode:
		return &parse.DotNode{NodeType: parse.NodeDot, Pos: n.Pos}, n.Ident
	case *parse.VariableNode:
		return &parse.VariableNode{NodeType: parse.NodeVariable, Pos: n.Pos, Ident: n.Ident[:1]}, n.Ident[1:]
	}
	return node, nil
}

// newCall returns a command that calls the function without arguments.
func newCall(function string, at parse.Pos) *parse.CommandNode {
	return &parse.CommandNode{
		NodeType: parse.NodeCommand,
		Pos:      at,
		Args:     []parse.Node{parse.NewIdentifier(function).SetPos(at)},
	}
}

func isCallOf(command *parse.CommandNode, function string) bool {
	name, ok := command.Args[0].(*parse.IdentifierNode)
	return ok && name.Ident == function
}
