"""Reads tables from source code: the product's from its C files, and the installed confluent's from its Python files.

Confluent's modules are parsed, not imported, because an import has side effects and needs all their dependencies."""

import ast
import functools
import pathlib
import re
import warnings

from ..base.paths import TOP
from .real import CONFLUENT

MODULES = pathlib.Path(CONFLUENT, "lib/python/confluent")
STRING = r'"(?:\\.|[^"\\\n])*"'
TOKEN = re.compile(rf"/\*.*?\*/|{STRING}|'(?:\\.|[^'\\])'|\w+|\S", re.DOTALL)


# ---- the product ----


def c_tokens(path, start=""):
    """The tokens of a file, without comments. With `start`, only those of the definition that begins with this text.
    The file's macros for one string are expanded."""
    text = (TOP / path).read_text(encoding="utf-8")
    macros = dict(re.findall(rf"^#define (\w+)\s+({STRING})", text, re.MULTILINE))
    assert start in text, f"{path} no longer has '{start}': tell the comparison where that table is now"
    tokens, depth = [], 0
    for token in TOKEN.findall(text, text.index(start)):
        if not token.startswith("/*"):
            tokens.append(token if tokens[-1:] == ["define"] else macros.get(token, token))
        depth += (token == "{") - (token == "}")
        if start and depth == 0 and token in ("}", ";"):
            break
    return tokens


def c_strings(path, start=""):
    """The strings among these tokens. Adjacent ones are joined, as by the compiler."""
    runs = re.findall(rf"(?:^{STRING}\n)+", "\n".join(c_tokens(path, start)) + "\n", re.MULTILINE)
    return ["".join(map(ast.literal_eval, run.splitlines())) for run in runs]


def c_matches(path, start, pattern):
    """What a regular expression finds in these tokens, which have one space between them."""
    return re.findall(pattern, " ".join(c_tokens(path, start)))


# ---- confluent ----


@functools.cache
def parsed(path):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # of invalid escapes in confluent's strings
        return ast.parse(pathlib.Path(path).read_bytes(), str(path))


def module(name):
    """name: such as "config/configmanager"."""
    return parsed(MODULES / f"{name}.py")


def program(name):
    return parsed(pathlib.Path(CONFLUENT, "bin", name))


def package():
    """All modules, as one tree."""
    return ast.Module([parsed(path) for path in sorted(MODULES.rglob("*.py"))], [])


def of_kind(tree, kind):
    return [node for node in ast.walk(tree) if isinstance(node, kind)]


def definitions(tree):
    """Its functions and classes, by their names."""
    return {node.name: node for node in of_kind(tree, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef))}


def assigned(tree, name):
    """The largest expression that is assigned to a variable or attribute. Another one is only its initial value."""
    values = [node.value for node in of_kind(tree, ast.Assign) if name in map(ast.unparse, node.targets)]
    assert values, f"confluent no longer assigns {name}: tell the comparison where that table is now"
    return max(values, key=lambda value: len(ast.dump(value)))


def literal(tree, name):
    return ast.literal_eval(assigned(tree, name))


def items(dictionary):
    """The expressions of a dictionary, by their keys."""
    return {key.value: value for key, value in zip(dictionary.keys, dictionary.values) if isinstance(key, ast.Constant)}


def strings(*trees):
    """Those of bytes, too."""
    values = [node.value for tree in trees for node in of_kind(tree, ast.Constant)]
    return [value.decode("latin-1") if isinstance(value, bytes) else value
            for value in values if isinstance(value, (str, bytes))]


def calls(tree, *names):
    """Those of a function or method with one of the names."""
    return [node for node in of_kind(tree, ast.Call)
            if getattr(node.func, "attr", getattr(node.func, "id", None)) in names]


def first_arguments(tree, *names):
    """The strings that these calls have as their first argument."""
    return strings(*(call.args[0] for call in calls(tree, *names)
                     if call.args and isinstance(call.args[0], ast.Constant)))


def compared_with(tree, expression):
    """The strings in all comparisons with the expression, such as "path[0]"."""
    found = []
    for node in of_kind(tree, ast.Compare):
        sides = [node.left, *node.comparators]
        if expression in map(ast.unparse, sides):
            found += strings(*(side for side in sides if ast.unparse(side) != expression))
    return found
