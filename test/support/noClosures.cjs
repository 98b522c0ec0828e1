// Stands for the part of Pulumi's SDK that serialises functions. The component does not use it, and
// it loads TypeScript's compiler and most of npm.
module.exports = {};
