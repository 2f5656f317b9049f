// Twenty clients of the package mqtt with its default settings, spread over the brokers whose URLs are the arguments.

const urls = process.argv.slice(1);
for (let number = 0; number < 20; number++) {
  require("mqtt")
    .connect(urls[number % urls.length])
    .on("error", () => {});
}
