// lint.js: a `deno lint` plugin that forbids nested ternaries. ESLint has this rule, but Deno doesn't.

/** @type {Deno.lint.Rule} */
const noNestedTernary = {
  create(context) {
    return {
      // The key works like a CSS selector on the syntax tree. It matches a ternary directly inside another.
      /** @param {Deno.lint.ConditionalExpression} node */
      "ConditionalExpression > ConditionalExpression"(node) {
        context.report({ node, message: "Use `if` or a table instead of nested conditions." });
      },
    };
  },
};

/** @type {Deno.lint.Plugin} */
const plugin = { name: "etcd", rules: { "no-nested-ternary": noNestedTernary } };

export default plugin;
