"""How many lines classes and functions have. C++ is read as clang-format lays it out."""

import ast
import re

# What begins a definition at the left margin, and what does not.
BEGINS = re.compile(r"(?!namespace\b|extern \"|using\b)[A-Za-z\[]")
CLASS = re.compile(r"(?:template <.*>\s*)?(?:class|struct) (?:\[\[\w+\]\] )?(\w+)")
MEMBER = re.compile(r"(\w+)(?:<[^()]*>)?::(?:\w+::)*(?:~?\w+|operator\W*)$")


def _blocks(lines, indent):
    """The (first line, lines) of what has braces among the statements that begin at `indent`."""
    first, depth, has_braces = None, 0, False
    for number, line in enumerate(lines):
        if first is None and line.startswith(indent) and BEGINS.match(line, len(indent)):
            first, depth, has_braces = number, 0, False
        if first is None:
            continue
        depth += line.count("{") - line.count("}")
        has_braces = has_braces or "{" in line
        if depth == 0 and line.rstrip().endswith((";", "}")):
            if has_braces:
                yield first, lines[first:number + 1]
            first = None


def of_cpp(code):
    """The (kind, name, line, count of lines) of each "class" and "function" of code without words.
    A member that is defined outside its class is a function, and also a part of that class."""
    for first, lines in _blocks(code.split("\n"), ""):
        head = "\n".join(lines).split("{")[0]
        name = head.split("(")[0]
        if match := CLASS.match(head):
            yield "class", match.group(1), first + 1, len(lines)
            for at, inner in _blocks(lines[1:], "  "):
                if match := re.search(r"(\w+)\(", "\n".join(inner).split("{")[0]):
                    yield "function", match.group(1), first + at + 2, len(inner)
        elif "(" in head and not re.search(r"\s=", name):
            yield "function", name.split()[-1], first + 1, len(lines)
            if match := MEMBER.search(name):
                yield "class", match.group(1), first + 1, len(lines)


def of_python(text):
    """The (kind, name, line, count of lines) of each "class" and "function" of a Python file."""
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)):
            kind = "class" if isinstance(node, ast.ClassDef) else "function"
            yield kind, node.name, node.lineno, node.end_lineno - node.lineno + 1
