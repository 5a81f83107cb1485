"""Prepares the manual for the site's generator: stage.py DIRECTORY.

The pages are written for GitHub, and link to files all over the repository. This script copies the README and
everything that its links reach to DIRECTORY/pages, and takes the navigation from the manual's index.
"""

import json
import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
README = ROOT / "README.md"
INDEX = ROOT / "docs/README.md"
CHART = ROOT / "charts/conclave/Chart.yaml"
REPOSITORY_URL = "https://github.com/conclave-dev/conclave/tree/main/"
IMAGE_SUFFIXES = (".png", ".svg")
LIST_ITEM = re.compile(r"(-|\d+\.) ")

# Code is matched first, so that nothing in it counts as a link. Only a relative link sets the group "path".
CODE_OR_LINK = re.compile(r"(?ms)^ *```.*?^ *```|`[^`\n]*`|\]\((?P<path>[^):#\s]+)(?P<anchor>#[^)\s]*)?\)")


def linked_files(page: Path, text: str) -> list[Path]:
    """Returns the files and directories that a page's text links to, in order."""
    return [(page.parent / link["path"]).resolve() for link in CODE_OR_LINK.finditer(text) if link["path"]]


def rewrite_link(page: Path, link: re.Match[str]) -> str:
    """Points a link to a source file at its copy, and a link to a directory at the repository."""
    if not link["path"]:
        return link[0]
    target = (page.parent / link["path"]).resolve()
    if not target.exists():
        sys.exit(f"{page.relative_to(ROOT)} links to {link['path']}, which doesn't exist; correct the link")
    if target.is_dir():
        return f"]({REPOSITORY_URL}{target.relative_to(ROOT).as_posix()})"
    if target.suffix in (".md", *IMAGE_SUFFIXES):
        return link[0]
    return f"]({link['path']}.txt)"


def to_python_markdown(text: str) -> str:
    """Rewrites the parts of GitHub's Markdown that the generator's parser, Python-Markdown, reads differently."""
    lines = [""]
    in_code = False
    in_list = False
    extra_indent = ""
    # A comment would become a row of a table, or text in a list.
    for line in re.sub(r"(?s)(\n *)?<!--.*?-->", "", text).splitlines():
        content = line.lstrip()
        is_fence = content.startswith("```")
        if not in_code:
            item = LIST_ITEM.match(line)
            if item:
                # A blank line must precede a list, and follow an item's further lines.
                if not LIST_ITEM.match(lines[-1]):
                    lines.append("")
                in_list = True
                extra_indent = " " * (4 - len(item[0]))
            elif line and line == content:
                in_list = False
            if is_fence:
                # Only the language may follow a fence.
                line = line.replace(content, content.split()[0])
            if content.startswith("|"):
                # Code in a table needs no backslash before a pipe, and would show it.
                line = re.sub(r"`[^`]*`", lambda code: code[0].replace(r"\|", "|"), line)
        if is_fence:
            in_code = not in_code
        if in_list and line.startswith(" "):
            # An item's further lines need four spaces.
            line = extra_indent + line
        lines.append(line)
    return "\n".join(lines) + "\n"


def convert_page(page: Path, text: str) -> str:
    """Returns a page's text as the generator needs it."""
    text = CODE_OR_LINK.sub(lambda link: rewrite_link(page, link), text)
    text = to_python_markdown(text)
    if "changelog" in page.relative_to(ROOT).as_posix().lower():
        # A search should find what holds now, and not the release that introduced it.
        return "---\nsearch: {exclude: true}\n---\n" + text
    return text


def copy_pages(destination: Path) -> None:
    """Copies the README, and each file that its links reach."""
    pending = [README]
    copied: set[Path] = set()
    while pending:
        source = pending.pop()
        if source in copied or source.is_dir():
            continue
        copied.add(source)
        copy = destination / source.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix == ".md":
            text = source.read_text("utf-8")
            copy.write_text(convert_page(source, text), "utf-8")
            pending += linked_files(source, text)
        elif source.suffix in IMAGE_SUFFIXES:
            shutil.copyfile(source, copy)
        else:
            # A browser shows a text file, but would download a YAML or Go file.
            shutil.copyfile(source, f"{copy}.txt")


def navigation() -> list[dict[str, list[str]]]:
    """Returns one tab for each section of the index. A page belongs to the first section that links to it."""
    tabs = [{"Home": ["README.md", "docs/README.md"]}]
    listed = {README, INDEX}
    for section in INDEX.read_text("utf-8").split("\n## ")[1:]:
        title, _, text = section.partition("\n")
        pages = []
        for page in linked_files(INDEX, text):
            if page.suffix == ".md" and page not in listed:
                listed.add(page)
                pages.append(page.relative_to(ROOT).as_posix())
        tabs.append({title: pages})
    return tabs


def version() -> str:
    """Returns the version of the chart, which is the release's."""
    line = re.search(r"(?m)^version: (\S+)$", CHART.read_text("utf-8"))
    if not line:
        sys.exit(f"{CHART.relative_to(ROOT)} has no line that starts with 'version: '; add it")
    return line[1]


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    directory = Path(sys.argv[1])
    copy_pages(directory / "pages")
    settings = Path(__file__).with_name("zensical.yml").read_text("utf-8")
    settings += f"\nsite_name: Conclave {version()}\n"
    (directory / "zensical.yml").write_text(f"{settings}nav: {json.dumps(navigation())}\n", "utf-8")


if __name__ == "__main__":
    main()
